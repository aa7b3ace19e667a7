/* A guest agent on a serial port (agent type=isa). libvirt talks only to agents on virtio ports. */
#ifndef COMPUTE_DRIVERS_SERIAL_AGENT_H
#define COMPUTE_DRIVERS_SERIAL_AGENT_H

#include "pure/base/error.h"

/*
 * Sends a JSON command to the socket of the port and waits for the answer, which the caller frees. QEMU
 * serves one connection at a time, so concurrent calls do not mix.
 * Errors: ATL_E_UNAVAILABLE no agent answers within 2 s; ATL_E_DEADLINE the command was sent, but has no
 * answer yet; ATL_E_IO the agent reports an error.
 */
enum atl_code compute_serial_agent_wait(const char *path, const char *command, int timeout_s,
                                        char **ret_answer, struct atl_error *err);

#endif
