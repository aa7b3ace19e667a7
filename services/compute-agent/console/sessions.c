/* The table of console tickets, and the start of their tasks. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/access/v1/console.atl.h"
#include "atoll/console/v1/console.msg.h"
#include "atoll/lxc/v1/console.atl.h"
#include "atoll/node/v1/console.atl.h"
#include "atoll/qemu/v1/console.atl.h"
#include "bus/handlers.h"
#include "console/console.h"
#include "ct/ct.h"
#include "io/random.h"
#include "pure/access/console_ticket.h"
#include "stream/tls.h"
#include "task/request.h"

constexpr int SESSIONS_MAX = 256;
constexpr int USER_SESSIONS_MAX = 32;
constexpr int SPICE_TLS_PORT = 61000;
constexpr int RESERVED = 16; /* of the tickets and of the sessions, for users with Sys.Console on the node */
/* 100 columns and 37 rows */
constexpr int SCREEN_WIDTH = 800;
constexpr int SCREEN_HEIGHT = 592;

constexpr atl_ns POLL_PERIOD = 10 * ATL_MS;
constexpr atl_ns SWEEP_PERIOD = 5 * ATL_SECOND;

/* --- the table --- */

static void free_ticket(struct compute_console_ticket *ticket)
{
    atl_arena_done(&ticket->arena);
    *ticket = (struct compute_console_ticket){0};
}

/* A VNC or terminal ticket opens one connection. SPICE needs one for each channel. */
static bool is_spent(const struct compute_console_ticket *ticket)
{
    return ticket->uses > 0 && ticket->work.kind != ATOLL__CONSOLE__V1__WORK__KIND__SPICE;
}

static void on_sweep(void *user)
{
    struct compute_console_module *module = user;
    bool is_empty = true;
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++) {
        struct compute_console_ticket *ticket = &module->tickets[i];
        if (ticket->text != NULL && ticket->request == NULL &&
            atl_loop_now(module->compute->loop) >= ticket->expires_at) {
            (void)unlink(ticket->work.socket); /* a killed worker leaves it */
            free_ticket(ticket);
        }
        is_empty = is_empty && ticket->text == NULL;
    }
    for (size_t i = 0; i < COMPUTE_CONSOLE_RELAYS; i++) {
        struct atl_error error;
        if (module->relays[i] != NULL && atl_stream_relay_ended(module->relays[i], &error))
            atl_stream_relay_free(&module->relays[i]);
        is_empty = is_empty && module->relays[i] == NULL;
    }
    if (is_empty)
        atl_timer_free(ATL_STEAL(module->sweep));
}

struct compute_console_ticket *compute_console_find(struct compute_console_module *module, const char *text)
{
    size_t length = strlen(text);
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++) {
        struct compute_console_ticket *ticket = &module->tickets[i];
        if (ticket->text != NULL && atl_loop_now(module->compute->loop) < ticket->expires_at &&
            strlen(ticket->text) == length && atl_equal_secret(ticket->text, text, length))
            return ticket;
    }
    return NULL;
}

uint32_t compute_console_port(const struct compute_console_module *module,
                              const struct compute_console_ticket *ticket)
{
    return COMPUTE_CONSOLE_FIRST_PORT + (uint32_t)(ticket - module->tickets);
}

const char *compute_console_path(const struct compute_console_module *module, uint32_t vmid,
                                 struct atl_arena *arena)
{
    return vmid != 0 ? atl_arena_format(arena, "/vms/%" PRIu32, vmid)
                     : atl_arena_format(arena, "/nodes/%s", module->compute->options.node);
}

const char *compute_console_privilege(const Atoll__Console__V1__Work *work)
{
    if (work->kind == ATOLL__CONSOLE__V1__WORK__KIND__EXEC)
        return "VM.Exec";
    return work->vmid != 0 ? "VM.Console" : "Sys.Console";
}

/* Returns a free slot, otherwise that of a spent ticket, or NULL. */
static struct compute_console_ticket *choose_slot(struct compute_console_module *module)
{
    struct compute_console_ticket *spent = NULL;
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++) {
        struct compute_console_ticket *ticket = &module->tickets[i];
        if (ticket->text == NULL)
            return ticket;
        if (is_spent(ticket) && (spent == NULL || ticket->expires_at < spent->expires_at))
            spent = ticket;
    }
    return spent;
}

static size_t count_free_slots(const struct compute_console_module *module)
{
    size_t count = 0;
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++)
        count += module->tickets[i].text == NULL || is_spent(&module->tickets[i]);
    return count;
}

static size_t count_reserved(const struct compute_console_module *module, struct atl_request *request)
{
    static const char *const console[] = {"Sys.Console", NULL};
    const char *path = compute_console_path(module, 0, atl_request_arena(request));
    enum atl_code code = atl_authorizer_require(module->compute->authorizer, atl_request_principal(request),
                                                path, console, NULL);
    return code == ATL_OK ? 0 : RESERVED;
}

/* An unused ticket lives as long as its session, unless a user stops the task. */
static size_t count_own_tickets(const struct compute_console_module *module, const char *user)
{
    size_t count = 0;
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++) {
        const struct compute_console_ticket *ticket = &module->tickets[i];
        count += ticket->text != NULL && !is_spent(ticket) && atl_upid_same_user(ticket->user, user);
    }
    return count;
}

static enum atl_code check_limits(struct compute_console_module *module, struct atl_request *request,
                                  struct atl_error *err)
{
    const char *user = atl_task_owner(request);
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    size_t total = 0;
    size_t all = 0;
    size_t own = 0;
    atl_task_list(module->compute->reader, &(const struct atl_upid_filter){.active = true},
                  atl_request_arena(request), &tasks, &count, &total);
    for (size_t i = 0; i < count; i++) {
        bool is_console = compute_task_is_console(tasks[i].parts.type);
        all += is_console;
        own += is_console && atl_upid_same_user(tasks[i].parts.user, user);
    }
    if (own >= USER_SESSIONS_MAX || count_own_tickets(module, user) >= USER_SESSIONS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%.*s already has %d consoles on this node; close one",
                        (int)strcspn(user, "!"), user, USER_SESSIONS_MAX);
    const size_t reserved = count_reserved(module, request);
    if (all + reserved >= SESSIONS_MAX || count_free_slots(module) <= reserved)
        return atl_fail(err, ATL_E_LIMIT, NULL, "too many consoles are open on this node, try again later");
    return ATL_OK;
}

/* --- answers --- */

static void reply_spice(struct compute_console_module *module, const struct compute_console_ticket *ticket,
                        struct atl_request *request)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *note = atl_arena_format(arena, "%s/tasks/compute-agent/%s/certificate",
                                        module->compute->options.state_dir, ticket->upid);
    ATL_BUF_AT_EXIT struct atl_buf certificate = {0};
    atl_buf_text(&certificate, "");
    for (const char *at = compute_read_optional_file(note, arena); *at != '\0'; at++)
        atl_buf_add(&certificate, *at == '\n' ? "\\n" : at, *at == '\n' ? 2 : 1);
    bool is_ipv6 = strchr(ticket->proxy, ':') != NULL;
    auto reply = pb_console_spice_reply();
    pb_console_spice_reply_set_type(&reply, "spice");
    pb_console_spice_reply_set_host(&reply, ticket->text);
    pb_console_spice_reply_set_password(&reply, ticket->work.secret);
    pb_console_spice_reply_set_host_subject(&reply, ATL_STREAM_SUBJECT);
    pb_console_spice_reply_set_title(&reply, ticket->title);
    reply.proxy =
        atl_arena_format(arena, "http://%s%s%s:3128", is_ipv6 ? "[" : "", ticket->proxy, is_ipv6 ? "]" : "");
    reply.ca = certificate.data;
    reply.tls_port = SPICE_TLS_PORT;
    reply.delete_this_file = 1;
    (void)atl_request_reply(request, &reply.base);
}

static void reply_ticket(struct compute_console_module *module, struct compute_console_ticket *ticket)
{
    struct atl_request *request = ATL_STEAL(ticket->request);
    ticket->expires_at = atl_loop_now(module->compute->loop) + COMPUTE_CONSOLE_TICKET_LIFE;
    if (ticket->work.kind == ATOLL__CONSOLE__V1__WORK__KIND__SPICE) {
        reply_spice(module, ticket, request);
        return;
    }
    auto term = pb_console_term_reply();
    pb_console_term_reply_set_ticket(&term, ticket->text);
    pb_console_term_reply_set_user(&term, ticket->user);
    term.port = compute_console_port(module, ticket);
    term.upid = ticket->upid;
    auto vnc = pb_console_vnc_reply();
    pb_console_vnc_reply_set_cert(&vnc, "");
    vnc.ticket = term.ticket;
    vnc.user = term.user;
    vnc.port = term.port;
    vnc.upid = term.upid;
    vnc.password = ticket->has_password ? ticket->work.secret : NULL;
    bool is_screen = ticket->work.kind == ATOLL__CONSOLE__V1__WORK__KIND__SCREEN;
    (void)atl_request_reply(request, is_screen ? &vnc.base : &term.base);
}

static void check_worker(struct compute_console_module *module, struct compute_console_ticket *ticket)
{
    struct atl_error error = {0};
    struct atl_task_info info;
    if (access(ticket->work.socket, F_OK) == 0) {
        reply_ticket(module, ticket);
        return;
    }
    if (atl_task_alive(module->compute->tasks, ticket->upid)) {
        if (atl_request_remaining(ticket->request) > 0)
            return;
        (void)atl_fail(&error, ATL_E_DEADLINE, NULL, "the console did not start in time");
    } else if (atl_task_status(module->compute->reader, ticket->upid, &info, &error) == ATL_OK) {
        (void)atl_fail(&error, ATL_E_STATE, NULL, "%s", info.exit);
    }
    atl_request_fail(ticket->request, &error, NULL);
    free_ticket(ticket);
}

static void on_poll(void *user)
{
    struct compute_console_module *module = user;
    bool waits = false;
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++) {
        if (module->tickets[i].request != NULL)
            check_worker(module, &module->tickets[i]);
        waits = waits || module->tickets[i].request != NULL;
    }
    if (!waits)
        atl_timer_free(ATL_STEAL(module->poll));
}

/* --- the start --- */

static char *create_word(size_t length, struct atl_arena *arena)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-";
    char *word = atl_arena_alloc(arena, length + 1);
    atl_random_bytes_or_abort(word, length);
    for (size_t i = 0; i < length; i++)
        word[i] = letters[(unsigned char)word[i] % (sizeof letters - 1)];
    word[length] = '\0';
    return word;
}

static void create_secrets(struct compute_console_ticket *ticket, const char *node)
{
    struct atl_arena *arena = &ticket->arena;
    Atoll__Console__V1__Work *work = &ticket->work;
    uint8_t random[ATL_CONSOLE_TICKET_RANDOM];
    atl_random_bytes_or_abort(random, sizeof random);
    work->token.len = COMPUTE_CONSOLE_TOKEN;
    work->token.data = atl_arena_alloc(arena, work->token.len);
    atl_random_bytes_or_abort(work->token.data, work->token.len);
    if (work->kind == ATOLL__CONSOLE__V1__WORK__KIND__SPICE) {
        ticket->text = atl_console_ticket_create("spice-", random, node, arena);
        work->secret = create_word(32, arena);
        return;
    }
    /* A client may send the ticket as the VNC password, of which only eight characters count. */
    char *password = create_word(8, arena);
    const char *prefix =
        atl_arena_format(arena, "%s%sPVEVNC:%08" PRIX64 "::", ticket->has_password ? password : "",
                         ticket->has_password ? ":" : "", (uint64_t)atl_clock_wall_seconds());
    char *text = atl_console_ticket_create(prefix, random, node, arena);
    ticket->text = text;
    if (work->kind == ATOLL__CONSOLE__V1__WORK__KIND__SCREEN)
        work->secret = ticket->has_password ? password : text;
    else
        work->secret = atl_arena_format(arena, "%s:%s", ticket->user, text);
}

static void fill_ticket(struct compute_console_module *module, struct compute_console_ticket *ticket,
                        const struct compute_console_order *order)
{
    const struct compute_options *options = &module->compute->options;
    struct atl_arena *arena = &ticket->arena;
    Atoll__Console__V1__Work *work = &ticket->work;
    ticket->user = atl_arena_strdup(arena, atl_task_owner(ticket->request));
    ticket->path = compute_console_path(module, order->vmid, arena);
    ticket->title = atl_arena_strdup(arena, order->title ?: "");
    ticket->proxy = atl_arena_strdup(arena, order->proxy ?: options->node);
    ticket->has_password = order->has_password;
    *work = pb_console_work();
    work->kind = order->kind;
    work->socket =
        atl_arena_format(arena, "%s/stream/compute-agent/%s", options->run_dir, create_word(16, arena));
    pb_console_work_set_vmid(work, order->vmid);
    pb_console_work_copy_source(work, arena, order->source);
    pb_console_work_set_driver(work, options->driver);
    pb_console_work_set_uri(work, options->libvirt_uri);
    for (const char *const *word = order->argv; word != NULL && *word != NULL; word++)
        pb_console_work_add_argv(work, arena, NULL, atl_arena_strdup(arena, *word));
    pb_console_work_set_session(work, atl_request_principal(ticket->request)->session);
    pb_console_work_set_stamp(work,
                              atl_acl_stamp(atl_authorizer_acl(module->compute->authorizer), ticket->user));
    if (order->argv != NULL && order->kind != ATOLL__CONSOLE__V1__WORK__KIND__PROGRAM) {
        const struct compute_ct_module *containers =
            compute_module_state(module->compute, &compute_ct_module);
        work->painter = atl_arena_format(arena, "%s/atoll-terminal-screen", containers->host.helper_dir);
        pb_console_work_set_width(work, order->width != 0 ? order->width : SCREEN_WIDTH);
        pb_console_work_set_height(work, order->height != 0 ? order->height : SCREEN_HEIGHT);
    }
    create_secrets(ticket, options->node);
}

void compute_console_start(struct compute_console_module *module, struct atl_request *request,
                           const struct compute_console_order *order)
{
    struct atl_loop *loop = module->compute->loop;
    struct atl_error error = {0};
    if (check_limits(module, request, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    struct compute_console_ticket *ticket = choose_slot(module);
    atl_assert(ticket != NULL);
    free_ticket(ticket);
    ticket->request = request;
    fill_ticket(module, ticket, order);
    const char *id = order->vmid != 0 ? atl_arena_format(&ticket->arena, "%" PRIu32, order->vmid) : "";
    Atoll__Console__V1__Work work = ticket->work; /* the ticket outlives the job */
    pb_console_work_set_job(&work, order->job);
    if (compute_task_begin(module->compute, request, order->task_type, id, &work.base, ticket->upid,
                           &error) != ATL_OK) {
        free_ticket(ticket);
        atl_request_fail(request, &error, NULL);
        return;
    }
    compute_console_watch_sessions(module);
    if (module->poll == NULL)
        module->poll = atl_loop_timer(loop, POLL_PERIOD, POLL_PERIOD, on_poll, module);
    if (module->sweep == NULL)
        module->sweep = atl_loop_timer(loop, SWEEP_PERIOD, SWEEP_PERIOD, on_sweep, module);
}

/* --- the module --- */

ATL_HANDLERS(qemu_v1_QemuConsole, struct compute_console_module, .Vncproxy = compute_console_vm_vnc,
             .Termproxy = compute_console_vm_term, .Spiceproxy = compute_console_vm_spice,
             .Vncwebsocket = compute_console_vm_websocket, .Sendkey_try = compute_console_sendkey,
             .Exec_try = compute_console_vm_exec, .Copy_try = compute_console_vm_copy);
ATL_HANDLERS(lxc_v1_LxcConsole, struct compute_console_module, .Termproxy = compute_console_ct_term,
             .Vncproxy = compute_console_ct_vnc, .Spiceproxy = compute_console_ct_spice,
             .Vncwebsocket = compute_console_ct_websocket, .Exec_try = compute_console_ct_exec,
             .Copy_try = compute_console_ct_copy);
ATL_HANDLERS(node_v1_NodeConsole, struct compute_console_module, .Termproxy = compute_console_node_term,
             .Vncshell = compute_console_node_vnc, .Spiceshell = compute_console_node_spice,
             .Vncwebsocket = compute_console_node_websocket);
ATL_HANDLERS(access_v1_ConsoleTickets, struct compute_console_module, .Vncticket = compute_console_verify);
ATL_HANDLERS(console_v1_Consoles, struct compute_console_module, .Attach_try = compute_console_attach,
             .Tunnel = compute_console_tunnel, .Enter_try = compute_console_ct_enter);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct compute_console_module *module = atl_new0(struct compute_console_module);
    struct atl_bus *bus = compute->bus;
    module->compute = compute;
    ATL_SERVE(bus, qemu_v1_QemuConsole, module);
    ATL_SERVE(bus, lxc_v1_LxcConsole, module);
    ATL_SERVE(bus, node_v1_NodeConsole, module);
    ATL_SERVE(bus, access_v1_ConsoleTickets, module);
    ATL_SERVE(bus, console_v1_Consoles, module);
    compute_console_watch_sessions(module);
    *ret_self = module;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct compute_console_module *module = self;
    atl_timer_free(module->check);
    atl_timer_free(module->poll);
    atl_timer_free(module->sweep);
    for (size_t i = 0; i < COMPUTE_CONSOLE_TICKETS; i++)
        free_ticket(&module->tickets[i]); /* the bus frees the requests */
    for (size_t i = 0; i < COMPUTE_CONSOLE_RELAYS; i++)
        atl_stream_relay_free(&module->relays[i]);
    free(module);
}

static const struct atl_task_type task_types[] = {
    {"vncproxy", compute_console_task},   {"vncshell", compute_console_task},
    {"spiceproxy", compute_console_task}, {"spiceshell", compute_console_task},
    {"guestexec", compute_console_task},  {"guestcopy", compute_console_task}};

const struct compute_module compute_console_module = {
    .name = "console",
    .open = module_open,
    .close = module_close,
    .tasks = task_types,
    .task_count = ATL_COUNT(task_types),
};
