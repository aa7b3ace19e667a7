/* The gateway translates between HTTP and the bus. It checks no permissions and stores no data. */
#ifndef GATEWAY_H
#define GATEWAY_H

#include <sys/queue.h>

#include "atoll/console/v1/console.pb-c.h"
#include "bus/bus.h"
#include "bus/directory.h"
#include "core/answer.h"
#include "core/credential.h"
#include "core/pace.h"
#include "core/params.h"
#include "core/router.h"
#include "core/sessions.h"
#include "core/status.h"
#include "documents.h"
#include "http/server.h"
#include "pure/base/action.h"
#include "pure/base/throttle.h"

constexpr int GATEWAY_LANE_BUCKETS = 1021;

struct gateway_options {
    struct atl_loop *loop;
    struct atl_bus *bus;
    const char *node;                      /* this machine's name */
    const struct atl_directory *directory; /* the other nodes; NULL: none */
    bool associate;                        /* this host is not a node and runs no other services */
    const char *openapi_file;              /* served as /openapi.json; NULL or absent: 404 */
    const char *web_folder;                /* the files of the web page; NULL or absent: none */
    const char *run_dir;                   /* the node's RUN; NULL: report no connections */
    atl_ns refusal_delay;                  /* before each 401 */
};

struct gateway {
    struct gateway_options options;
    struct atl_arena arena; /* the router and the lanes */
    struct gateway_router *router;
    struct gateway_sessions *sessions;
    struct gateway_lane *lanes[GATEWAY_LANE_BUCKETS];
    struct gateway_documents documents;
    size_t relays; /* uploads to other nodes, each with a thread */
    struct atl_throttle throttle;
    LIST_HEAD(gateway_event_streams, gateway_event_stream) event_streams;
    struct atl_call *connection_report; /* in flight, or NULL */
    size_t audit_calls;                 /* in flight */
    uint16_t spice_port;                /* of the SPICE proxy; 0: none */
};

/* Texts of the options are borrowed until gateway_free(). contract: as atl_contract. */
struct gateway *gateway_new(const struct gateway_options *options, const struct atl_service *const *contract);
void gateway_free(struct gateway *gateway); /* after atl_http_server_free() */

/* The handler for atl_http_server_new(). */
struct atl_http_server_handler gateway_handler(struct gateway *gateway);

/* --- shared by the gateway's own files --- */

struct gateway_upload;
struct gateway_call;

/* A request's entry in a lane. */
struct gateway_turn {
    struct gateway_lane *lane; /* NULL: it has none */
    TAILQ_ENTRY(gateway_call) link;
    void (*start)(struct gateway_call *call);
    atl_ns since;
    uint32_t generation;
    bool running;
};

/* One API request. Lives in its request's arena. */
struct gateway_call {
    struct gateway *gateway;
    struct atl_http_request *request;
    enum gateway_form form;
    enum atl_verb verb;
    struct gateway_match match;
    const char *api_path;  /* the path after the prefix */
    const char *site;      /* the request is for this other cluster; NULL: for this one */
    const char *site_path; /* its path there */
    const char *node;      /* the target node; NULL: this one */
    const char *user;      /* for the audit log: "admin@pve", "admin@pve!token", or the name that logs in */
    struct gateway_credential credential;
    uint8_t key[GATEWAY_DIGEST_SIZE]; /* hash of the credential */
    const uint8_t *assertion;
    size_t assertion_size;
    bool was_cached;                         /* the assertion came from the table of sessions */
    bool is_challenged;                      /* a login that still needs its second factor */
    bool retried;                            /* a rejected assertion was already renewed once */
    void (*then)(struct gateway_call *call); /* called after authentication */
    struct gateway_pending *pending;         /* the call on the bus */
    struct atl_timer *delay;
    struct gateway_upload *upload;
    struct gateway_forwarded_upload *forwarded_upload;
    struct gateway_params params;
    struct gateway_console *console;
    struct gateway_download *download;
    struct gateway_batch *batch;
    const ProtobufCMessage *input; /* decoded from params */
    const struct atl_rpc *called;  /* for that input: the method of the match, or its preview */
    const char *preview_digest;    /* the method is called only if its preview has this digest; may be NULL */
    char action[ATL_ACTION_ID_SIZE]; /* of a request that changes something; otherwise empty */
    const char *set_cookie;          /* header of the answer, or NULL */
    const char *error_codes;         /* for the header Atoll-Error, or NULL */
    struct gateway_turn turn;
    struct gateway_failure failure; /* a delayed refusal */
};

/* A bus call. It may outlive the request, because a change continues after its client disconnects. */
struct gateway_pending {
    struct gateway *gateway;
    struct gateway_call *call; /* NULL: the request has ended */
    struct atl_call *bus_call;
    void (*done)(struct gateway_call *call, const struct atl_reply *reply);
    /* Called instead of done if the client has left; may be NULL. */
    void (*orphaned)(const struct gateway_pending *pending, const struct atl_reply *reply);
    char *node; /* for orphaned: the other node that was called; owned */
};

/* Authenticates the request and calls `then`, or answers with an error. */
void gateway_authenticate(struct gateway_call *call, void (*then)(struct gateway_call *call));

/* If the reply refuses a cached assertion, checks the credential again, once, and returns true. */
bool gateway_authenticate_again(struct gateway_call *call, const struct atl_reply *reply,
                                void (*then)(struct gateway_call *call));

/* After a change to accounts or permissions, all sessions ask for its revision. A service whose copy of the
 * tree lags then waits, instead of accepting a credential that was just revoked. */
void gateway_propagate_revision(const struct gateway_call *call, const struct atl_reply *reply);

/* True for a request that presents a password and needs no credential. */
bool gateway_is_login(const struct gateway_call *call);

/* True for the methods whose answer is a LoginReply. */
bool gateway_issues_ticket(const struct gateway_call *call);

/* True for a login with "Atoll-Session: cookie" and no password. It needs the cookie and the CSRF token. */
bool gateway_cookie_is_renewal(const struct gateway_call *call);
/* For such a login, asks for a session. For a renewal, passes the verified ticket as the password. */
void gateway_cookie_add_params(struct gateway_call *call);
/* Moves the ticket from the result of such a login to set_cookie, and returns the rest of the result. */
const ProtobufCMessage *gateway_cookie_take_ticket(struct gateway_call *call, const ProtobufCMessage *output);

/* For a change of the host's network, sets the addresses of the connection as parameters. */
void gateway_connection_add_params(struct gateway_call *call);
/* Tells sdn-agent about a new connection from the address that such a change waits for. */
void gateway_connection_report(void *self, const char *client);

/* Calls `start` when it is the request's turn, possibly at once. Answers 503 if the wait times out. */
void gateway_lane_enter(struct gateway_call *call, void (*start)(struct gateway_call *call));
void gateway_lane_answered(struct gateway_call *call, size_t answer_bytes);
void gateway_lane_leave(struct gateway_call *call); /* does nothing if it is in no lane */

/* Calls a method with the request's assertion. Calls done unless the client has disconnected. */
void gateway_call(struct gateway_call *call, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                  void (*done)(struct gateway_call *call, const struct atl_reply *reply));
/* Like gateway_call(), but as the gateway itself, without a user. */
void gateway_call_own(struct gateway_call *call, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                      void (*done)(struct gateway_call *call, const struct atl_reply *reply));

/* Decodes the parameters, calls the method and answers. Needs complete params and an authenticated caller. */
void gateway_dispatch(struct gateway_call *call);

/* Parses the body and merges all parameters. Answers and returns false if they are invalid. */
bool gateway_collect_params(struct gateway_call *call, const struct gateway_params *body);

/* Resolves the node in the path; "localhost" is this node. Answers and returns false for an unknown node. */
bool gateway_resolve_node(struct gateway_call *call);

/* Frees the call's resources and sends the answer, which returns the request to the server. */
void gateway_finish(struct gateway_call *call, int status, const char *reason, struct atl_buf *body);
void gateway_fail(struct gateway_call *call, const struct gateway_failure *failure);
ATL_PRINTF(3, 4) void gateway_fail_text(struct gateway_call *call, int status, const char *format, ...);
void gateway_fail_reply(struct gateway_call *call, const struct atl_reply *reply);
void atl_http_answer(struct gateway_call *call, const struct atl_rpc *rpc, const struct atl_reply *reply);

/* Serves GET /cluster/events, which waits too long for a lane. Returns false for other methods. */
bool gateway_events_begin(struct gateway_call *call);
/* After the method has succeeded: opens the WebSocket and returns true, if the request asks for one. */
bool gateway_console_upgrade(struct gateway_call *call);
/* The steps of that. The second answers and returns false if the request is faulty. */
bool gateway_console_is_wanted(const struct gateway_call *call);
bool gateway_console_check_handshake(struct gateway_call *call);
void gateway_console_open(struct gateway_call *call, const Atoll__Console__V1__Offer *offer);
void gateway_console_free(struct gateway_call *call); /* does nothing without a console */
/* In the answer of spiceproxy, names this gateway as the proxy unless the request named one. */
const ProtobufCMessage *gateway_console_name_proxy(struct gateway_call *call, const ProtobufCMessage *output);
/* Appends the answer of spiceproxy as a connection file for remote-viewer. */
void gateway_console_write_file(const ProtobufCMessage *output, struct atl_buf *out);

/* After the method has succeeded: streams the file of its reply and returns true, if the method is a
 * download. */
bool gateway_download_begin(struct gateway_call *call, const struct atl_reply *reply);
void gateway_download_open(struct gateway_call *call, const Atoll__Console__V1__Offer *offer,
                           const char *filename);
void gateway_download_free(struct gateway_call *call); /* does nothing without a download */

/* After the method has succeeded: makes the calls of a batch and returns true, if the method is one. */
bool gateway_batch_begin(struct gateway_call *call);

/* Finds the site and the method of a request for another cluster. Returns false for other requests. */
bool gateway_forward_route(struct gateway_call *call);
/* These two take the place of gateway_dispatch() and gateway_upload_begin() for such a request. */
void gateway_forward(struct gateway_call *call);
void gateway_forward_upload(struct gateway_call *call);
void gateway_forward_free(struct gateway_call *call);

/* Starts streaming a multipart body. Called when the head of an upload request has arrived. */
void gateway_upload_begin(struct gateway_call *call);
void gateway_upload_free(struct gateway_call *call); /* does nothing without an upload */

/*
 * Logs the user, method, path, address and outcome of each request that may change something or has its
 * credential rejected. Never logs a parameter.
 */
void gateway_audit(const struct gateway_call *call, int status, const char *reason);

#endif
