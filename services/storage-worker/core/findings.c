/* Reads the output of the programs that scan a server or a node. */
#include "core/findings.h"

#include <string.h>

#include "atoll/storage/v1/worker.msg.h"
#include "pure/formats/lines.h"

constexpr int FINDINGS_MAX = 1000;

/* Each returns the name, or NULL for a line without one. */

static char *split_export(char *line, char **ret_detail)
{
    char *blank = strrchr(line, ' ');
    if (line[0] != '/' || blank == NULL)
        return NULL;
    *blank = '\0';
    *ret_detail = blank + 1;
    return atl_text_trim(line);
}

/* A name that ends with $ is a hidden share. */
static char *split_share(char *line, char **ret_detail)
{
    if (strcmp(strsep(&line, "|"), "Disk") != 0 || line == NULL)
        return NULL;
    char *name = strsep(&line, "|");
    *ret_detail = line;
    return name[0] != '\0' && name[strlen(name) - 1] != '$' ? name : NULL;
}

static char *split_line(enum worker_listing listing, char *line, char **ret_detail)
{
    if (listing == WORKER_EXPORTS)
        return split_export(line, ret_detail);
    if (listing == WORKER_SHARES)
        return split_share(line, ret_detail);
    return line[0] != '\0' && strchr(line, ' ') == NULL ? line : NULL;
}

void worker_findings_read(enum worker_listing listing, char *text, struct atl_arena *arena,
                          Atoll__Storage__V1__WorkerReply *reply)
{
    size_t capacity = 0;
    while (text != NULL && reply->n_findings < FINDINGS_MAX) {
        char *detail = NULL;
        char *name = split_line(listing, atl_text_trim(strsep(&text, "\n")), &detail);
        if (name == NULL)
            continue;
        auto finding = pb_storage_worker_finding_new(arena);
        finding->name = name;
        finding->detail = detail;
        pb_storage_worker_reply_add_findings(reply, arena, &capacity, finding);
    }
}
