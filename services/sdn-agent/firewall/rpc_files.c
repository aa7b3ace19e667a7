/* Checks firewall files before an import stores them. */
#include <string.h>

#include "atoll/firewall/v1/files.msg.h"
#include "bus/handlers.h"
#include "firewall/state.h"

struct check_op {
    Atoll__Firewall__V1__CheckFilesReply reply;
    size_t capacity;
    const char *path;
    struct atl_arena *arena;
};

static const char *content_of(const Atoll__Firewall__V1__FileToCheck *file)
{
    return file->content.len > 0 ? (const char *)file->content.data : "";
}

static void add_fault(uint32_t line, const char *text, void *user)
{
    struct check_op *op = user;
    auto fault = pb_firewall_file_fault_new(op->arena);
    pb_firewall_file_fault_set_path(fault, op->path);
    pb_firewall_file_fault_set_text(fault, text);
    fault->line = line;
    pb_firewall_check_files_reply_add_fault(&op->reply, op->arena, &op->capacity, fault);
}

static void use_context(const Atoll__Firewall__V1__CheckFilesRequest *in, struct sdn_fw_input *input)
{
    struct sdn_config *zones = atl_arena_new(input->arena, struct sdn_config);
    input->zones = zones;
    for (size_t i = 0; i < in->n_context; i++) {
        const Atoll__Firewall__V1__FileToCheck *file = in->context[i];
        if (strcmp(file->path, ATL_FW_CLUSTER_PATH) == 0)
            input->cluster = atl_fw_file_read(file->path, content_of(file), file->content.len, input->arena);
        for (enum sdn_config_file kind = 0; kind < SDN_CONFIG_FILES; kind++)
            if (strcmp(file->path, atl_arena_format(input->arena, "sdn/%s",
                                                    atl_path_name(sdn_file_kinds[kind].path))) == 0)
                sdn_config_read(zones, kind, content_of(file), file->content.len, input->arena);
    }
}

static void rpc_check(struct sdn_firewall *firewall, struct atl_request *request,
                      const Atoll__Firewall__V1__CheckFilesRequest *in)
{
    struct check_op op = {.reply = pb_firewall_check_files_reply(), .arena = atl_request_arena(request)};
    struct atl_warnings warnings = {.arena = op.arena, .sink = add_fault, .user = &op};
    struct sdn_fw_input *input = sdn_fw_input_new(firewall, firewall->sdn->node, op.arena);
    use_context(in, input);
    for (size_t i = 0; i < in->n_file; i++) {
        const Atoll__Firewall__V1__FileToCheck *file = in->file[i];
        op.path = file->path;
        if (atl_fw_scope_of(file->path) != ATL_FW_SCOPES)
            sdn_fw_file_check(input,
                              atl_fw_file_read(file->path, content_of(file), file->content.len, op.arena),
                              &warnings);
    }
    (void)atl_request_reply(request, &op.reply.base);
}

ATL_HANDLERS(firewall_v1_FirewallFiles, struct sdn_firewall, .Check = rpc_check);

void sdn_fw_serve_files(struct sdn_firewall *firewall)
{
    ATL_SERVE(firewall->sdn->bus, firewall_v1_FirewallFiles, firewall);
}
