/* The files in RUN through which a change of the host's network tells other services about itself. Pure. */
#ifndef ATL_PURE_NETWORK_CHANGE_H
#define ATL_PURE_NETWORK_CHANGE_H

constexpr int ATL_NETWORK_TOKEN_MAX = 64;

/* Exists until the change is confirmed or rolled back, and holds a token. ha-lrm then gives up its lock. */
#define ATL_NETWORK_TRIAL_FILE "trial"
#define ATL_NETWORK_TRIAL_PATH "network-apply/" ATL_NETWORK_TRIAL_FILE

/* ha-lrm writes the token here when the node can no longer be fenced. */
#define ATL_NETWORK_PAUSED_PATH "ha-lrm/paused"

/* Holds the address from which a new connection confirms the change. The gateway reports one. */
#define ATL_NETWORK_AWAITED_FILE "awaited"
#define ATL_NETWORK_AWAITED_PATH "network-apply/" ATL_NETWORK_AWAITED_FILE

#endif
