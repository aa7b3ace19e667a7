/*
 * Drivers for the device that resets the machine. A driver feeds it only on request.
 *
 *   linux      A device of the Linux watchdog API, such as /dev/watchdog: softdog, i6300esb or the board's.
 *              identity:NAME selects the device whose identity starts with NAME.
 *   simulated  unix:PATH, a test process outside the node. It receives "TIMEOUT_MS\n" once. After that,
 *              any byte except 'V' feeds it, and 'V' before the connection closes disarms it.
 */
#ifndef WATCHDOG_DEVICE_H
#define WATCHDOG_DEVICE_H

#include "ha/watchdog.h"
#include "pure/base/error.h"

struct watchdog_device {
    int fd; /* -1: closed */
    uint32_t timeout_ms;
    uint32_t reset_ms; /* the longest time from a feed to the reset */
    char name[ATL_WATCHDOG_NAME];
};

struct watchdog_driver {
    bool needs_proof;
    /*
     * Checks the device as far as that is possible without opening it. Errors: ATL_E_ABSENT no such device,
     * ATL_E_STATE it cannot be stopped, or it resets nothing.
     */
    enum atl_code (*check)(const char *path, struct atl_error *err);
    /* Opening can start the device. */
    enum atl_code (*open)(const char *path, struct watchdog_device *device, struct atl_error *err);
    /* Runs the device with the shortest timeout that it accepts and that is not below timeout_ms. */
    enum atl_code (*start)(struct watchdog_device *device, uint32_t timeout_ms, struct atl_error *err);
    enum atl_code (*feed)(const struct watchdog_device *device, struct atl_error *err);
    /* Stops and closes the device. If it cannot be stopped, it stays open. */
    enum atl_code (*stop)(struct watchdog_device *device, struct atl_error *err);
};

/* The sysfs folder of the watchdogs. Tests override it. */
extern const char *watchdog_class;

/* Selects the driver by the prefix of the path. */
const struct watchdog_driver *watchdog_driver_of(const char *path);

#endif
