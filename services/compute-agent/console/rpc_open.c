/* The methods that open a console. Each checks its guest and chooses the source of the session. */
#include <string.h>

#include "atoll/lxc/v1/console.pb-c.h"
#include "atoll/node/v1/console.pb-c.h"
#include "atoll/qemu/v1/console.pb-c.h"
#include "console/console.h"
#include "ct/ct.h"
#include "pure/base/text.h"
#include "tool/apt.h"
#include "tool/lxc.h"
#include "tool/unit.h"
#include "vm/vm.h"

static void refuse(struct atl_request *request, enum atl_code code, const char *field, const char *text)
{
    struct atl_error error = {0};
    (void)atl_fail(&error, code, field, "%s", text);
    atl_request_fail(request, &error, NULL);
}

/* --- virtual machines --- */

const Atoll__Qemu__V1__Config *compute_console_require_vm(const struct compute_vm_module *qemu,
                                                          struct atl_request *request, uint32_t vmid)
{
    struct compute_file file;
    struct atl_error error = {0};
    if (compute_vm_load_config(qemu, vmid, atl_request_arena(request), &file, NULL, &error) == ATL_OK) {
        if (compute_vm_guest_find(qemu, vmid) != NULL)
            return file.main->config;
        (void)atl_fail(&error, ATL_E_STATE, NULL, ATL_CODED("vm-stopped", "VM %" PRIu32 " not running"),
                       vmid);
    }
    atl_request_fail(request, &error, NULL);
    return NULL;
}

static const char *display_of(const Atoll__Qemu__V1__Config *config)
{
    return config->vga != NULL && config->vga->type != NULL ? config->vga->type : "std";
}

static void start_vm_session(const struct compute_vm_module *qemu, struct atl_request *request,
                             const char *socket_name, struct compute_console_order order)
{
    order.source = atl_arena_format(atl_request_arena(request), "%s/qemu/%" PRIu32 "/%s.sock",
                                    qemu->compute->options.run_dir, order.vmid, socket_name);
    compute_console_start(compute_module_state(qemu->compute, &compute_console_module), request, &order);
}

static void open_screen(struct atl_request *request, const ProtobufCMessage *input, void *qemu)
{
    const Atoll__Qemu__V1__VncproxyRequest *in = (const void *)input;
    const Atoll__Qemu__V1__Config *config = compute_console_require_vm(qemu, request, in->vmid);
    if (config == NULL)
        return;
    if (strcmp(display_of(config), "none") == 0 || atl_text_begins(display_of(config), "serial")) {
        refuse(request, ATL_E_STATE, NULL, "the VM has no screen; use termproxy for its serial port");
        return;
    }
    start_vm_session(qemu, request, "vnc",
                     (struct compute_console_order){.task_type = "vncproxy",
                                                    .vmid = in->vmid,
                                                    .kind = ATOLL__CONSOLE__V1__WORK__KIND__SCREEN,
                                                    .has_password = in->generate_password});
}

/* Returns the name of the wanted serial port, or of the first if wanted is NULL. It must be a socket. */
static const char *find_serial(const Atoll__Qemu__V1__Config *config, const char *wanted,
                               struct atl_arena *arena)
{
    const char *first = NULL;
    for (size_t i = 0; i < config->n_serial; i++) {
        const Atoll__Qemu__V1__SerialSlot *slot = config->serial[i];
        const char *name = atl_arena_format(arena, "serial%" PRIu32, slot->index);
        bool is_socket = slot->value == NULL || strcmp(slot->value, "socket") == 0;
        if (is_socket && (wanted == NULL || strcmp(wanted, name) == 0) &&
            (first == NULL || strcmp(name, first) < 0))
            first = name;
    }
    return first;
}

static void open_serial(struct atl_request *request, const ProtobufCMessage *input, void *qemu)
{
    const Atoll__Qemu__V1__TermproxyRequest *in = (const void *)input;
    const Atoll__Qemu__V1__Config *config = compute_console_require_vm(qemu, request, in->vmid);
    if (config == NULL)
        return;
    const char *wanted = in->serial;
    if (wanted == NULL && atl_text_begins(display_of(config), "serial"))
        wanted = display_of(config);
    const char *name = find_serial(config, wanted, atl_request_arena(request));
    if (name == NULL) {
        refuse(request, ATL_E_STATE, NULL,
               atl_arena_format(atl_request_arena(request),
                                "the VM has no such serial port; set %s=socket and start the VM again",
                                wanted ?: "serial0"));
        return;
    }
    start_vm_session(qemu, request, name,
                     (struct compute_console_order){.task_type = "vncproxy",
                                                    .vmid = in->vmid,
                                                    .kind = ATOLL__CONSOLE__V1__WORK__KIND__SERIAL});
}

static void open_spice(struct atl_request *request, const ProtobufCMessage *input, void *qemu)
{
    const Atoll__Qemu__V1__SpiceproxyRequest *in = (const void *)input;
    const Atoll__Qemu__V1__Config *config = compute_console_require_vm(qemu, request, in->vmid);
    if (config == NULL)
        return;
    if (!atl_text_begins(display_of(config), "qxl")) {
        refuse(request, ATL_E_STATE, NULL, "no spice port; set vga=qxl and start the VM again");
        return;
    }
    const char *title = atl_arena_format(atl_request_arena(request), "VM %" PRIu32, in->vmid);
    start_vm_session(qemu, request, "spice",
                     (struct compute_console_order){.task_type = "spiceproxy",
                                                    .vmid = in->vmid,
                                                    .kind = ATOLL__CONSOLE__V1__WORK__KIND__SPICE,
                                                    .title = title,
                                                    .proxy = in->proxy});
}

static struct compute_vm_module *vm_module_of(const struct compute_console_module *module)
{
    return compute_module_state(module->compute, &compute_vm_module);
}

void compute_console_vm_vnc(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Qemu__V1__VncproxyRequest *in)
{
    compute_vm_refresh_state(vm_module_of(module), request, &in->base, in->vmid, open_screen);
}

void compute_console_vm_term(struct compute_console_module *module, struct atl_request *request,
                             const Atoll__Qemu__V1__TermproxyRequest *in)
{
    compute_vm_refresh_state(vm_module_of(module), request, &in->base, in->vmid, open_serial);
}

void compute_console_vm_spice(struct compute_console_module *module, struct atl_request *request,
                              const Atoll__Qemu__V1__SpiceproxyRequest *in)
{
    compute_vm_refresh_state(vm_module_of(module), request, &in->base, in->vmid, open_spice);
}

/* --- containers --- */

/* mode: a value of cmode; NULL: the configured one. */
static void open_container(struct compute_console_module *module, struct atl_request *request,
                           const char *mode, struct compute_console_order order)
{
    uint32_t vmid = order.vmid;
    struct compute_ct_module *containers = compute_module_state(module->compute, &compute_ct_module);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_error error = {0};
    struct compute_ct_doc doc;
    if (compute_ct_load_doc(containers, vmid, arena, &doc, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    const char *name = atl_arena_format(arena, "%" PRIu32, vmid);
    if (compute_ct_refresh_guest(containers, vmid) == NULL) {
        refuse(request, ATL_E_STATE, NULL, atl_arena_format(arena, "CT %s not running", name));
        return;
    }
    const Atoll__Lxc__V1__Config *config = doc.now->config;
    if (mode == NULL)
        mode = config != NULL && config->cmode != NULL ? config->cmode : "tty";
    const char *folder = containers->host.run_dir;
    const struct atl_lxc_attach attach = {.lxc_path = folder, .name = name};
    /* Terminal 0 is /dev/console. Without -t, it takes the first free tty. The escape key -1 is none. */
    const char *const console[] = {"lxc-console", "-P", folder, "-n",
                                   name,          "-e", "-1",   strcmp(mode, "console") == 0 ? "-t0" : NULL,
                                   NULL};
    order.argv = strcmp(mode, "shell") == 0 ? atl_lxc_attach(&attach, arena).argv : console;
    compute_console_start(module, request, &order);
}

static struct compute_console_order order_terminal(uint32_t vmid)
{
    return (struct compute_console_order){
        .task_type = "vncproxy", .vmid = vmid, .kind = ATOLL__CONSOLE__V1__WORK__KIND__PROGRAM};
}

void compute_console_ct_vnc(struct compute_console_module *module, struct atl_request *request,
                            const Atoll__Lxc__V1__VncproxyRequest *in)
{
    open_container(module, request, NULL,
                   (struct compute_console_order){.task_type = "vncproxy",
                                                  .vmid = in->vmid,
                                                  .kind = ATOLL__CONSOLE__V1__WORK__KIND__SCREEN,
                                                  .width = in->width,
                                                  .height = in->height});
}

void compute_console_ct_spice(struct compute_console_module *module, struct atl_request *request,
                              const Atoll__Lxc__V1__SpiceproxyRequest *in)
{
    const char *title = atl_arena_format(atl_request_arena(request), "CT %" PRIu32, in->vmid);
    open_container(module, request, NULL,
                   (struct compute_console_order){.task_type = "spiceproxy",
                                                  .vmid = in->vmid,
                                                  .kind = ATOLL__CONSOLE__V1__WORK__KIND__SPICE,
                                                  .title = title,
                                                  .proxy = in->proxy});
}

void compute_console_ct_term(struct compute_console_module *module, struct atl_request *request,
                             const Atoll__Lxc__V1__TermproxyRequest *in)
{
    open_container(module, request, NULL, order_terminal(in->vmid));
}

enum atl_code compute_console_ct_enter(struct compute_console_module *module, struct atl_request *request,
                                       const Atoll__Console__V1__EnterRequest *in, struct atl_error *err)
{
    ATL_TRY(compute_require_host(module->compute, request, NULL, "a shell without a login", err));
    open_container(module, request, "shell", order_terminal(in->vmid));
    return ATL_OK;
}

/* --- the node --- */

static void open_shell(struct compute_console_module *module, struct atl_request *request, const char *cmd,
                       struct compute_console_order order)
{
    const char *command = cmd ?: "login";
    bool is_login = strcmp(command, "login") == 0;
    if (strcmp(command, "ceph_install") == 0) {
        refuse(request, ATL_E_UNIMPLEMENTED, "cmd", "installing Ceph is not implemented");
        return;
    }
    struct atl_error error = {0};
    if (!is_login && compute_require_host(module->compute, request, "cmd", "an upgrade", &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }

    const char *const login[] = {"/bin/login", compute_is_root(request) ? "-f" : NULL, "root", NULL};
    const char *const *argv = is_login ? login : atl_apt_interactive_upgrade;

    /* A transient unit runs the program outside the sandbox of the agent's unit. */
    const struct atl_transient_unit unit = {.variable = "TERM=xterm-256color", .has_terminal = true};
    const char *cgroups = compute_read_optional_file("/proc/self/cgroup", atl_request_arena(request));
    bool is_unit = strstr(cgroups, "/atoll-compute-agent.service") != NULL;
    order.argv = is_unit ? atl_unit_wrap(&unit, argv, atl_request_arena(request)) : argv;
    compute_console_start(module, request, &order);
}

void compute_console_node_term(struct compute_console_module *module, struct atl_request *request,
                               const Atoll__Node__V1__TermproxyRequest *in)
{
    open_shell(module, request, in->cmd,
               (struct compute_console_order){.task_type = "vncshell",
                                              .kind = ATOLL__CONSOLE__V1__WORK__KIND__PROGRAM});
}

void compute_console_node_vnc(struct compute_console_module *module, struct atl_request *request,
                              const Atoll__Node__V1__VncshellRequest *in)
{
    open_shell(module, request, in->cmd,
               (struct compute_console_order){.task_type = "vncshell",
                                              .kind = ATOLL__CONSOLE__V1__WORK__KIND__SCREEN,
                                              .width = in->width,
                                              .height = in->height});
}

void compute_console_node_spice(struct compute_console_module *module, struct atl_request *request,
                                const Atoll__Node__V1__SpiceshellRequest *in)
{
    open_shell(module, request, in->cmd,
               (struct compute_console_order){.task_type = "spiceshell",
                                              .kind = ATOLL__CONSOLE__V1__WORK__KIND__SPICE,
                                              .title = "Shell",
                                              .proxy = in->proxy});
}
