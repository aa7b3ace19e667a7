/* How the transports open the channel to a console session. */
#ifndef CLI_CHANNEL_H
#define CLI_CHANNEL_H

#include "atoll/console/v1/console.pb-c.h"
#include "cli.h"
#include "http/client.h"

/* Errors: those of atl_console_connect(). */
enum atl_code cli_channel_connect(const Atoll__Console__V1__Offer *offer, struct cli_channel *ret_channel,
                                  struct atl_error *err);
/*
 * Opens a WebSocket on a connection of its own. url begins with "https://"; authorization is a
 * header line. Errors: ATL_E_UNAVAILABLE; ATL_E_UNKNOWN the gateway refused it.
 */
enum atl_code cli_channel_upgrade(const struct atl_http_policy *policy, const char *url,
                                  const char *authorization, struct cli_channel *ret_channel,
                                  struct atl_error *err);

#endif
