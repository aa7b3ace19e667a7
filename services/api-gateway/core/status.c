/* The table of statuses. */
#include "core/status.h"

#include <string.h>

#include "pure/base/text.h"

static const int statuses[ATL_CODES] = {
    [ATL_OK] = 200,
    [ATL_E_CANCELLED] = 500,
    [ATL_E_UNKNOWN] = 500,
    [ATL_E_INVALID] = 400,
    [ATL_E_DEADLINE] = 500,
    [ATL_E_ABSENT] = 500,
    [ATL_E_EXISTS] = 500,
    [ATL_E_DENIED] = 403,
    [ATL_E_LIMIT] = 500,
    [ATL_E_STATE] = 500,
    [ATL_E_CONFLICT] = 500,
    [ATL_E_RANGE] = 500,
    [ATL_E_UNIMPLEMENTED] = 501,
    [ATL_E_INTERNAL] = 500,
    [ATL_E_UNAVAILABLE] = 500,
    [ATL_E_IO] = 500,
    [ATL_E_UNAUTHENTICATED] = 401,
};

/* Only the status changes. The bus and the header Atoll-Error keep the code. */
static const struct exception {
    const char *method; /* the start of its name, after "atoll." */
    enum atl_code code;
    const char *field; /* NULL: any */
    const char *coded; /* the code of the text; NULL: any */
    int status;
} exceptions[] = {
    {"access.v1.Access.CreateToken", ATL_E_EXISTS, "tokenid", NULL, 400},
    {"access.v1.Access.", ATL_E_INVALID, NULL, "no-such-group", 500},
    {"access.v1.Access.", ATL_E_INVALID, NULL, "no-such-role", 500},
    {"access.v1.Access.", ATL_E_INVALID, NULL, "no-such-token", 500},
    {"access.v1.Access.", ATL_E_INVALID, NULL, "no-such-user", 500},
    {"access.v1.Access.", ATL_E_INVALID, NULL, "role-built-in", 500},
    {"backup.v1.BackupJobs.GetBackupJob", ATL_E_ABSENT, "id", NULL, 400},
    {"backup.v1.BackupJobs.GetIncludedVolumes", ATL_E_ABSENT, "id", NULL, 400},
    {"backup.v1.BackupJobs.", ATL_E_INVALID, NULL, "job-needs-guests", 500},
    {"cluster.v1.ClusterConfig.GetJoinInfo", ATL_E_STATE, NULL, NULL, 424},
    {"firewall.v1.", ATL_E_EXISTS, NULL, NULL, 400},
    {"firewall.v1.", ATL_E_ABSENT, "cidr", NULL, 400},
    {"firewall.v1.", ATL_E_ABSENT, "rename", NULL, 400},
    {"firewall.v1.Aliases.", ATL_E_ABSENT, "name", NULL, 400},
    {"network.v1.Network.", ATL_E_ABSENT, "iface", NULL, 400},
    {"network.v1.Network.", ATL_E_EXISTS, "iface", NULL, 400},
    {"pool.v1.Pools.", ATL_E_INVALID, NULL, "no-parent-pool", 500},
    {"pool.v1.Pools.", ATL_E_INVALID, NULL, "not-in-pool", 500},
    {"pool.v1.Pools.", ATL_E_INVALID, "storage", NULL, 500},
    {"storage.v1.Storage.Create", ATL_E_INVALID, NULL, "missing", 500},
    {"storage.v1.Storage.Update", ATL_E_INVALID, NULL, "option-required", 500},
    {"storage.v1.", ATL_E_INVALID, NULL, "storage-content", 500},
    {"task.v1.Tasks.", ATL_E_ABSENT, "upid", NULL, 400},
};

int gateway_status_exception(const char *method, const struct atl_error *error,
                             const struct atl_errors *errors)
{
    const bool has_list = errors != NULL && errors->count > 0;
    const char *field = has_list ? errors->items[0].field : error->field;
    struct atl_coded coded;
    if (!atl_coding_read(has_list ? errors->items[0].coding : error->coding,
                         has_list ? errors->items[0].text : error->text, &coded))
        coded.code[0] = '\0';
    for (const struct exception *row = exceptions; row < exceptions + ATL_COUNT(exceptions); row++)
        if (row->code == error->code && atl_text_begins(method + strlen("atoll."), row->method) &&
            (row->field == NULL || strcmp(row->field, field) == 0) &&
            (row->coded == NULL || strcmp(row->coded, coded.code) == 0))
            return row->status;
    return 0;
}

int gateway_status_of(enum atl_code code, enum gateway_origin origin)
{
    if (code < 0 || code >= ATL_CODES)
        return 500;
    if (code == ATL_E_UNAVAILABLE && origin == GATEWAY_NOT_REACHED)
        return 595;
    if (code == ATL_E_UNAVAILABLE && origin == GATEWAY_CONNECTION_BROKE)
        return 596;
    return statuses[code];
}

const char *gateway_status_sentence(const struct atl_error *error, bool has_field_errors)
{
    if (error->code == ATL_E_INVALID && (has_field_errors || error->field[0] != '\0'))
        return "Parameter verification failed.";
    return error->text[0] != '\0' ? error->text : atl_code_to_text(error->code);
}
