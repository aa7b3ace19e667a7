/* Creates the folder of a task with its specification, and erases the secrets in that at the end. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "io/current_task.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "task/spool.h"

#define ACTION_LINE "\naction "

static void format_hex(char *to, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        (void)snprintf(to + 2 * i, 3, "%02x", bytes[i]);
}

/* Writes the specification without its secrets, if it has any. */
static enum atl_code write_public_spec(const struct atl_message *const *secret_specs, const char *dir,
                                       const ProtobufCMessage *spec, const uint8_t *packed,
                                       struct atl_error *err)
{
    const struct atl_message *const *table = secret_specs;
    while (table != NULL && *table != NULL && (*table)->descriptor != spec->descriptor)
        table++;
    if (table == NULL || *table == NULL)
        return ATL_OK;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const size_t size = protobuf_c_message_get_packed_size(spec);
    ProtobufCMessage *copy = atl_unpack(*table, packed, size, &arena);
    if (copy == NULL || !atl_message_erase_secrets(*table, copy))
        return ATL_OK;
    uint8_t *bytes = atl_arena_alloc(&arena, size + 1);
    return atl_spool_write(dir, "spec.public", bytes, protobuf_c_message_pack(copy, bytes), 0600, err);
}

enum atl_code atl_spool_create(const struct atl_message *const *secret_specs, const char *dir,
                               const struct atl_task_start *start, struct atl_error *err)
{
    char about[128] = "version 1\nrequest ";
    if (mkdir(dir, 0750) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", dir, strerror(errno));
    size_t size = protobuf_c_message_get_packed_size(start->spec);
    ATL_FREE_AT_EXIT uint8_t *packed = atl_alloc0(size + 1);
    (void)protobuf_c_message_pack(start->spec, packed);
    format_hex(about + strlen(about), start->request_id, ATL_REQUEST_ID_SIZE);
    if (start->action != NULL)
        (void)snprintf(about + strlen(about), sizeof about - strlen(about), ACTION_LINE "%s", start->action);
    enum atl_code code = atl_spool_write(dir, "spec", packed, size, 0600, err);
    if (code == ATL_OK)
        code = write_public_spec(secret_specs, dir, start->spec, packed, err);
    if (code == ATL_OK) /* written last: a folder without it is incomplete */
        code = atl_spool_write(dir, "about", about, strlen(about), 0640, err);
    if (code != ATL_OK)
        atl_spool_remove(dir);
    return code;
}

void atl_spool_adopt_action(const char *dir)
{
    constexpr int ABOUT_BYTES_MAX = 256;
    ATL_BUF_AT_EXIT struct atl_buf about = {};
    const char *line =
        atl_spool_read(dir, "about", ABOUT_BYTES_MAX, &about) ? strstr(about.data ?: "", ACTION_LINE) : NULL;
    atl_current_action_set(line != NULL ? line + strlen(ACTION_LINE) : NULL);
}

void atl_spool_erase_secrets(const char *dir)
{
    char from[PATH_MAX + 16];
    char to[PATH_MAX + 16];
    (void)snprintf(from, sizeof from, "%s/spec.public", dir);
    (void)snprintf(to, sizeof to, "%s/spec", dir);
    (void)rename(from, to); /* most tasks have no secret */
}
