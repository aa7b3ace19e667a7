/* Describes the node in one text for a support request. */
#include "atoll/node/v1/host.msg.h"
#include "core/etc.h"
#include "system/system.h"

static void add_section(struct atl_oneshot *call, struct atl_buf *out, const char *title, const char *text)
{
    if (text != NULL && text[0] != '\0')
        atl_buf_printf(out, "==== %s ====\n%s\n", title, node_remove_secrets(text, call->arena));
}

static void add_software(struct atl_oneshot *call, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error error = {0};
    Atoll__Node__V1__PackageList *packages = NULL;
    if (node_list_versions(call, &packages, &error) != ATL_OK)
        atl_buf_printf(&text, "%s\n", error.text);
    for (size_t i = 0; packages != NULL && i < packages->n_entry; i++)
        atl_buf_printf(&text, "%s %s\n", packages->entry[i]->package, packages->entry[i]->version);

    const Atoll__Node__V1__ServiceList *services = node_list_services(call);
    for (size_t i = 0; i < services->n_entry; i++)
        if (services->entry[i]->alias_of == NULL)
            atl_buf_printf(&text, "service %s: %s\n", services->entry[i]->service, services->entry[i]->state);
    add_section(call, out, "software", text.data);
}

static void add_machine(struct atl_oneshot *call, struct atl_buf *out)
{
    static const char *const files[] = {"/etc/os-release",  "/proc/cmdline",          "/proc/loadavg",
                                        "/proc/meminfo",    "/proc/mdstat",           "/etc/hosts",
                                        "/etc/resolv.conf", "/etc/network/interfaces"};
    static const char *const commands[][4] = {{"uname", "-a"},      {"lscpu"},         {"lsblk"},
                                              {"df", "-hlT"},       {"ip", "address"}, {"ip", "-4", "route"},
                                              {"ip", "-6", "route"}};
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        add_section(call, out, files[i], node_read_optional(call, files[i]));
    for (size_t i = 0; i < ATL_COUNT(commands); i++) {
        struct atl_error error = {0};
        char *output = error.text;
        enum atl_code code = node_run(call, commands[i], 5 * ATL_SECOND, &output, &error);
        add_section(call, out,
                    code == ATL_OK ? commands[i][0]
                                   : atl_arena_format(call->arena, "%s failed", commands[i][0]),
                    output);
    }
}

static void add_tree(struct atl_oneshot *call, struct atl_buf *out, const char *prefix)
{
    struct atl_error error = {0};
    struct atl_file *files = NULL;
    size_t count = 0;
    if (atl_oneshot_list(call, prefix, &files, &count, &error) != ATL_OK)
        add_section(call, out, prefix, error.text);
    for (size_t i = 0; i < count; i++)
        add_section(call, out, files[i].path, files[i].bytes);
}

static enum atl_code get_report(struct atl_oneshot *call, const Atoll__Node__V1__ReportRequest *in,
                                struct atl_error *)
{
    static const char *const prefixes[] = {"datacenter.cfg", "storage.cfg", "jobs.cfg", "replication.cfg",
                                           "ha/"};

    /* Name these one by one: the node's folder may also hold keys that users have put there. */
    static const char *const own[] = {"config", "host.fw", "lxc/", "qemu-server/"};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    add_software(call, &text);
    add_machine(call, &text);
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++)
        add_tree(call, &text, prefixes[i]);
    for (size_t i = 0; i < ATL_COUNT(own); i++)
        add_tree(call, &text, atl_arena_format(call->arena, "nodes/%s/%s", call->node, own[i]));
    node_answer_text(call, in->hide_addresses ? node_hide_addresses(text.data, call->arena) : text.data);
    return ATL_OK;
}

ATL_ONESHOT(node_v1_NodeSettings_GetReport) = {.answer = get_report};
