/*
 * Carries QEMU's migration connections over streams between the nodes. On the source, QEMU connects to a Unix
 * socket of the worker, and each connection becomes a stream channel. On the target, each channel is
 * connected to a socket of QEMU. Background threads copy the data; call these functions from the main thread.
 */
#ifndef COMPUTE_MIGRATION_TUNNEL_H
#define COMPUTE_MIGRATION_TUNNEL_H

#include <sys/types.h>

#include "stream/stream.h"

struct compute_move_tunnel;

/*
 * Listens at `path`, owned by `user`, and forwards each connection to `channel` of the offer. Closing the
 * tunnel removes the socket. Errors: ATL_E_IO.
 */
enum atl_code compute_move_tunnel_out(const struct atl_stream_offer *offer, const char *channel,
                                      const char *path, uid_t user, struct compute_move_tunnel **ret_tunnel,
                                      struct atl_error *err);
/*
 * Takes ownership of the server and accepts its streams. compute_move_tunnel_control() returns the channel
 * "control"; "ram" and "nbd" are forwarded to DIR/CHANNEL.sock.
 */
struct compute_move_tunnel *compute_move_tunnel_in(struct atl_stream_server **server, const char *dir);
/* Waits for the channel "control". Errors: ATL_E_DEADLINE. */
enum atl_code compute_move_tunnel_control(struct compute_move_tunnel *tunnel, atl_ns deadline,
                                          struct atl_stream **ret_stream, struct atl_error *err);

/*
 * Waits until QEMU closes its first connection, a signal arrives or the timeout passes. Before QEMU has
 * connected, and after a call has seen the close, it pauses for 20 ms.
 */
void compute_move_tunnel_wait_close(struct compute_move_tunnel *tunnel, atl_ns timeout);
/* Aborts all connections and joins the threads. *tunnel may be NULL. */
void compute_move_tunnel_close(struct compute_move_tunnel **tunnel);

#endif
