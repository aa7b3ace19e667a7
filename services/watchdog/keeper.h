/*
 * The keeper feeds a device that did not stop, and tries to stop it until that works. It is a process of its
 * own, so that atoll-watchdog can exit without a reset. It holds a lock on a file while it lives.
 */
#ifndef WATCHDOG_KEEPER_H
#define WATCHDOG_KEEPER_H

#include "device.h"

constexpr int WATCHDOG_LONG_TIMEOUT_MS = 60000;

/* On success, the keeper has the device, and device->fd is -1. */
[[nodiscard]] bool watchdog_start_keeper(const struct watchdog_driver *driver, struct watchdog_device *device,
                                         const char *lock_path);

#endif
