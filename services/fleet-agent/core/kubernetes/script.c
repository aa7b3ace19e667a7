/* The texts that go into a node, and those that come from it. */
#include "core/kubernetes/kubernetes.h"
#include "pure/base/text.h"

void fleet_kube_add_variable(struct atl_buf *script, const char *name, const char *value)
{
    atl_buf_printf(script, "%s='", name);
    for (; *value != '\0'; value++) {
        if (*value == '\'')
            atl_buf_text(script, "'\\'");
        atl_buf_char(script, *value);
    }
    atl_buf_text(script, "'\n");
}

const char *fleet_kube_last_lines(const char *output, size_t limit, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf line = {0};
    for (; *output != '\0'; output++) {
        if (*output != '\n')
            atl_buf_char(&line, (char)(*output >= ' ' && *output <= '~' ? *output : ' '));
        else if (output[1] != '\n' && output[1] != '\0')
            atl_buf_text(&line, " | ");
    }
    if (line.length <= limit)
        return line.length == 0 ? "" : atl_arena_strdup(arena, line.data);
    const char *cut = line.data + line.length - limit;
    const char *space = strchr(cut - 1, ' ');
    return atl_arena_strdup(arena, space != NULL && space[1] != '\0' ? space + 1 : cut);
}

const char *fleet_kube_foreign_drives(const Atoll__Qemu__V1__Config *config, uint32_t vmid,
                                      struct atl_arena *arena)
{
    const char *own = atl_arena_format(arena, "vm-%u-", vmid);
    const char *list = NULL;
    for (size_t i = 0; config != NULL && i < config->n_scsi; i++) {
        const Atoll__Qemu__V1__Drive *drive = config->scsi[i]->value;
        const char *key = atl_arena_format(arena, "scsi%u", config->scsi[i]->index);
        const char *colon = drive != NULL && drive->file != NULL ? strchr(drive->file, ':') : NULL;
        const char *name = colon != NULL ? atl_path_name(colon + 1) : "";
        if (atl_text_begins(name, "vm-") && !atl_text_begins(name, own))
            list = list != NULL ? atl_arena_format(arena, "%s,%s", list, key) : key;
    }
    return list;
}

char *fleet_kube_write_kubeconfig(const Atoll__Kubernetes__V1__Cluster *cluster, const char *output,
                                  struct atl_arena *arena)
{
    const char *lines[] = {"certificate-authority-data: ", "client-certificate-data: ", "client-key-data: "};
    for (size_t i = 0; i < ATL_COUNT(lines); i++) {
        const char *line = strstr(output, lines[i]);
        if (line == NULL)
            return NULL;
        const size_t length = strspn(line + strlen(lines[i]),
                                     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+/=");
        lines[i] = atl_arena_strndup(arena, line, strlen(lines[i]) + length);
    }
    const char *name = atl_arena_format(arena, "\"%s\"", cluster->name);
    return atl_arena_format(arena,
                            "apiVersion: v1\nkind: Config\ncurrent-context: %s\n"
                            "contexts:\n- name: %s\n  context: {cluster: %s, user: %s}\n"
                            "clusters:\n- name: %s\n  cluster:\n    server: https://%s:6443\n    %s\n"
                            "users:\n- name: %s\n  user:\n    %s\n    %s\n",
                            name, name, name, name, name, cluster->address, lines[0], name, lines[1],
                            lines[2]);
}
