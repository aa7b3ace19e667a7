/* The console module of the agent: it starts a task for each session, and keeps the tickets. */
#ifndef COMPUTE_CONSOLE_CONSOLE_H
#define COMPUTE_CONSOLE_CONSOLE_H

#include "atoll/access/v1/console.atl.h"
#include "atoll/console/v1/console.pb-c.h"
#include "atoll/lxc/v1/console.atl.h"
#include "atoll/node/v1/console.atl.h"
#include "atoll/qemu/v1/console.atl.h"
#include "atoll/qemu/v1/qemu.pb-c.h"
#include "compute.h"
#include "stream/stream.h"

struct compute_vm_module;

constexpr int COMPUTE_CONSOLE_SPEC_MAX = 256 << 10;
constexpr int COMPUTE_CONSOLE_FIRST_PORT = 5900;
constexpr int COMPUTE_CONSOLE_TICKETS = 100;
constexpr int COMPUTE_CONSOLE_RELAYS = 512;
constexpr int COMPUTE_CONSOLE_TOKEN = 32;
constexpr atl_ns COMPUTE_CONSOLE_TICKET_LIFE = ATL_MINUTE;

struct compute_console_ticket {
    struct atl_arena arena; /* all texts */
    const char *text;       /* NULL: the slot is free */
    const char *user;       /* with "!TOKEN" for a token */
    const char *path;       /* "/vms/100", "/nodes/n1" */
    const char *title;      /* SPICE */
    const char *proxy;      /* SPICE */
    Atoll__Console__V1__Work work;
    char upid[ATL_UPID_MAX];
    struct atl_request *request; /* waits until the worker listens */
    atl_ns expires_at;
    unsigned int uses;
    bool has_password; /* VNC: the password is not the ticket */
};

struct compute_console_module {
    struct compute_agent *compute;
    struct compute_console_ticket tickets[COMPUTE_CONSOLE_TICKETS]; /* the index gives the port */
    struct atl_stream_relay *relays[COMPUTE_CONSOLE_RELAYS];        /* to the gateways of other nodes */
    struct atl_timer *poll;                                         /* while requests wait */
    struct atl_timer *sweep;                                        /* while tickets or relays exist */
    struct atl_timer *check;                                        /* while sessions exist */
};

/* What a method wants to open. Everything is borrowed. */
struct compute_console_order {
    const char *task_type;
    uint32_t vmid; /* 0: the node */
    Atoll__Console__V1__Work__Kind kind;
    const char *source;
    const char *const *argv;            /* NULL-terminated, or NULL */
    const Atoll__Console__V1__Job *job; /* of the kind EXEC */
    const char *title;
    const char *proxy;
    bool has_password;
    uint32_t width; /* of a terminal that is shown as a screen; 0: the default */
    uint32_t height;
};

/* Starts the task, and answers the request with its ticket once the worker listens. */
void compute_console_start(struct compute_console_module *module, struct atl_request *request,
                           const struct compute_console_order *order);
/* From now until the last session has ended, stops each session whose user may no longer use it. */
void compute_console_watch_sessions(struct compute_console_module *module);
/* Returns the ticket with this text unless it has expired, or NULL. */
struct compute_console_ticket *compute_console_find(struct compute_console_module *module, const char *text);
uint32_t compute_console_port(const struct compute_console_module *module,
                              const struct compute_console_ticket *ticket);
/* Returns the path of a guest's privileges, or of the node's for vmid 0. */
const char *compute_console_path(const struct compute_console_module *module, uint32_t vmid,
                                 struct atl_arena *arena);

/* Returns the privilege that the user of a session needs on that path. */
const char *compute_console_privilege(const Atoll__Console__V1__Work *work);
/* Returns the configuration of a running VM. Otherwise it fails the request and returns NULL. */
const Atoll__Qemu__V1__Config *compute_console_require_vm(const struct compute_vm_module *qemu,
                                                          struct atl_request *request, uint32_t vmid);

/* The handlers get the console module as their user. */
void compute_console_vm_vnc(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Qemu__V1__VncproxyRequest *in);
void compute_console_vm_term(struct compute_console_module *module, struct atl_request *request,
                             const Atoll__Qemu__V1__TermproxyRequest *in);
void compute_console_vm_spice(struct compute_console_module *module, struct atl_request *request,
                              const Atoll__Qemu__V1__SpiceproxyRequest *in);
void compute_console_ct_term(struct compute_console_module *module, struct atl_request *request,
                             const Atoll__Lxc__V1__TermproxyRequest *in);
enum atl_code compute_console_ct_enter(struct compute_console_module *module, struct atl_request *request,
                                       const Atoll__Console__V1__EnterRequest *in, struct atl_error *err);
void compute_console_node_term(struct compute_console_module *module, struct atl_request *request,
                               const Atoll__Node__V1__TermproxyRequest *in);
void compute_console_ct_vnc(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Lxc__V1__VncproxyRequest *in);
void compute_console_ct_spice(struct compute_console_module *module, struct atl_request *request,
                              const Atoll__Lxc__V1__SpiceproxyRequest *in);
void compute_console_node_vnc(struct compute_console_module *module, struct atl_request *request,
                              const Atoll__Node__V1__VncshellRequest *in);
void compute_console_node_spice(struct compute_console_module *module, struct atl_request *request,
                                const Atoll__Node__V1__SpiceshellRequest *in);
void compute_console_vm_websocket(struct compute_console_module *module, struct atl_request *request,
                                  const Atoll__Qemu__V1__VncwebsocketRequest *in);
void compute_console_ct_websocket(struct compute_console_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__VncwebsocketRequest *in);
void compute_console_node_websocket(struct compute_console_module *module, struct atl_request *request,
                                    const Atoll__Node__V1__VncwebsocketRequest *in);
enum atl_code compute_console_attach(struct compute_console_module *module, struct atl_request *request,
                                     const Atoll__Console__V1__AttachRequest *in, struct atl_error *err);
void compute_console_tunnel(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Console__V1__TunnelRequest *in);
void compute_console_verify(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Access__V1__VncticketRequest *in);
enum atl_code compute_console_sendkey(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Qemu__V1__SendkeyRequest *in, struct atl_error *err);
enum atl_code compute_console_vm_exec(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__ExecRequest *in, struct atl_error *err);
enum atl_code compute_console_vm_copy(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__CopyRequest *in, struct atl_error *err);
enum atl_code compute_console_ct_exec(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__ExecRequest *in, struct atl_error *err);
enum atl_code compute_console_ct_copy(struct compute_console_module *module, struct atl_request *request,
                                      const Atoll__Console__V1__CopyRequest *in, struct atl_error *err);

atl_task_fn compute_console_task;

#endif
