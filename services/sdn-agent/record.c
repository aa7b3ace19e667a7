/* Records the network objects that the agent created; see record.h. */
#include "record.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/buf.h"

constexpr int FILE_MAX = 1 << 20;

char *sdn_read_file(const char *folder, const char *name)
{
    ATL_FREE_AT_EXIT char *path = name != NULL ? atl_format("%s/%s", folder, name) : atl_strdup(folder);
    size_t size = 0;
    return sdn_read_bytes(path, &size);
}

char *sdn_read_bytes(const char *path, size_t *ret_size)
{
    const struct atl_fs_read_options options = {.open_flags = O_NONBLOCK};
    ATL_BUF_AT_EXIT struct atl_buf buf = {0};
    if (atl_fs_read(path, FILE_MAX, &options, &buf, NULL) != ATL_OK)
        return NULL;
    *ret_size = buf.length;
    return atl_buf_steal(&buf);
}

enum atl_code sdn_write_file(const char *folder, const char *name, const char *text, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, name);
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s/.%s.new", folder, name);
    const struct atl_fs_replace_options options = {.temporary = temporary, .mode = 0644};
    if (text != NULL)
        return atl_fs_replace(path, text, strlen(text), &options, err);
    if (unlink(path) != 0 && errno != ENOENT)
        return atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", path, strerror(errno));
    return ATL_OK;
}

static void read_bridges(struct sdn_record *record)
{
    char *text = sdn_read_file(record->folder, "bridges");
    char *save = NULL;
    for (char *line = text != NULL ? strtok_r(text, "\n", &save) : NULL; line != NULL;
         line = strtok_r(NULL, "\n", &save)) {
        char name[SDN_NAME_MAX];
        int index = 0;
        if (sscanf(line, "%15s %9d", name, &index) != 2 || record->bridge_count == SDN_BRIDGE_CONFIGS_MAX)
            continue;
        (void)atl_copy(record->bridges[record->bridge_count].name, SDN_NAME_MAX, name);
        record->bridges[record->bridge_count++].index = index;
    }
    free(text);
}

enum atl_code sdn_record_open(const char *run_dir, struct sdn_record *ret_record, struct atl_error *err)
{
    struct sdn_record record = {.folder = atl_format("%s/sdn-agent", run_dir)};
    if (mkdir(record.folder, 0755) < 0 && errno != EEXIST) {
        enum atl_code code =
            atl_fail(err, ATL_E_IO, "run-dir", "cannot create '%s': %s", record.folder, strerror(errno));
        free(record.folder);
        return code;
    }
    read_bridges(&record);
    char *forwarding = sdn_read_file(record.folder, "forwarding");
    record.forwarding = forwarding != NULL;
    free(forwarding);
    record.nat_text = sdn_read_file(record.folder, "nat.text");
    record.nat_listing = sdn_read_file(record.folder, "nat.listing");
    *ret_record = record;
    return ATL_OK;
}

void sdn_record_done(struct sdn_record *record)
{
    free(record->folder);
    free(record->nat_text);
    free(record->nat_listing);
    *record = (struct sdn_record){0};
}

static enum atl_code write_bridges(const struct sdn_record *record, struct atl_error *err)
{
    struct atl_buf text = {0};
    for (size_t i = 0; i < record->bridge_count; i++)
        atl_buf_printf(&text, "%s %d\n", record->bridges[i].name, record->bridges[i].index);
    enum atl_code code = sdn_write_file(record->folder, "bridges", text.length > 0 ? text.data : NULL, err);
    atl_buf_done(&text);
    return code;
}

enum atl_code sdn_record_bridge(struct sdn_record *record, const char *name, int index, struct atl_error *err)
{
    size_t at = 0;
    while (at < record->bridge_count && strcmp(record->bridges[at].name, name) != 0)
        at++;
    if (at == SDN_BRIDGE_CONFIGS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "Atoll has already created the maximum of %d bridges",
                        SDN_BRIDGE_CONFIGS_MAX);
    if (at == record->bridge_count)
        record->bridge_count++;
    (void)atl_copy(record->bridges[at].name, SDN_NAME_MAX, name);
    record->bridges[at].index = index;
    return write_bridges(record, err);
}

enum atl_code sdn_record_forget(struct sdn_record *record, const char *name, struct atl_error *err)
{
    for (size_t i = 0; i < record->bridge_count; i++) {
        if (strcmp(record->bridges[i].name, name) != 0)
            continue;
        record->bridges[i] = record->bridges[--record->bridge_count];
        break;
    }
    return write_bridges(record, err);
}

enum atl_code sdn_record_forwarding(struct sdn_record *record, bool on, struct atl_error *err)
{
    record->forwarding = on;
    return sdn_write_file(record->folder, "forwarding", on ? "0\n" : NULL, err);
}

enum atl_code sdn_record_nat(struct sdn_record *record, const char *text, const char *listing,
                             struct atl_error *err)
{
    free(record->nat_text);
    free(record->nat_listing);
    record->nat_text = text != NULL ? atl_strdup(text) : NULL;
    record->nat_listing = listing != NULL ? atl_strdup(listing) : NULL;
    ATL_TRY(sdn_write_file(record->folder, "nat.text", text, err));
    return sdn_write_file(record->folder, "nat.listing", listing, err);
}

const char *const *sdn_record_own_bridges(const struct sdn_record *record, const struct sdn_links *links,
                                          struct atl_arena *arena)
{
    const char **own_bridges = atl_arena_array(arena, const char *, record->bridge_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < record->bridge_count; i++) {
        const struct sdn_link *link = sdn_links_find(links, record->bridges[i].name);
        bool same = link != NULL && strcmp(link->kind, "bridge") == 0 &&
                    (record->bridges[i].index == 0 || record->bridges[i].index == link->index);
        if (same)
            own_bridges[count++] = record->bridges[i].name;
    }
    return own_bridges;
}
