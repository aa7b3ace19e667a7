/* The names of machines to import, and of their disks; see names.h. */
#include "core/import/names.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "atoll/storage/v1/import.msg.h"
#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/url.h"

static bool suits_volume_id(unsigned char c)
{
    return c >= ' ' && c != 0x7f && strchr("%,;=\\/\"", c) == NULL;
}

static bool suits_url(unsigned char c)
{
    return (c < 0x80 && isalnum(c)) || strchr("-._~", c) != NULL;
}

static const char *escape(const char *text, bool (*suits)(unsigned char c), bool is_path,
                          struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (; *text != '\0'; text++) {
        if (suits((unsigned char)*text) || (is_path && *text == '/'))
            atl_buf_char(&out, *text);
        else
            atl_buf_printf(&out, "%%%02X", (unsigned char)*text);
    }
    return out.length > 0 ? atl_arena_strdup(arena, out.data) : "";
}

const char *storage_name_escape(const char *part, struct atl_arena *arena)
{
    return escape(part, suits_volume_id, false, arena);
}

char *storage_name_unescape(const char *part, struct atl_arena *arena)
{
    return atl_url_unescape(atl_arena_strdup(arena, part));
}

bool storage_name_ends_with(const char *name, const char *ending)
{
    const size_t length = strlen(name);
    return length > strlen(ending) && strcasecmp(name + length - strlen(ending), ending) == 0;
}

bool storage_name_split_member(const char *name, struct atl_arena *arena, const char **ret_package,
                               const char **ret_member)
{
    static const char folder[] = "import/";
    const char *slash = atl_text_begins(name, folder) ? strchr(name + strlen(folder), '/') : NULL;
    if (slash == NULL)
        return false;
    const char *package = atl_arena_strndup(arena, name, (size_t)(slash - name));
    if (!storage_name_ends_with(package, ".ova") && !storage_name_ends_with(package, ".ovf"))
        return false;
    *ret_package = package;
    *ret_member = storage_name_unescape(slash + 1, arena);
    return true;
}

/* --- files on an ESXi host --- */

/* Removes "." and "FOLDER/..". Returns NULL if the path is empty or leads above its start. */
static char *plain_path(const char *path, struct atl_arena *arena)
{
    char *plain = atl_arena_alloc(arena, strlen(path) + 2);
    char *rest = atl_arena_strdup(arena, path);
    char *end = plain;
    for (const char *part = strsep(&rest, "/"); part != NULL; part = strsep(&rest, "/")) {
        if (strcmp(part, "..") == 0 && end == plain)
            return NULL;
        if (strcmp(part, "..") == 0) {
            end = strrchr(plain, '/');
            *end = '\0';
        } else if (part[0] != '\0' && strcmp(part, ".") != 0) {
            *end = '/';
            end = stpcpy(end + 1, part);
        }
    }
    return end != plain ? plain + 1 : NULL;
}

static Atoll__Storage__V1__EsxiFile *new_file(const char *datacenter, const char *datastore, const char *path,
                                              struct atl_arena *arena)
{
    auto file = pb_storage_esxi_file_new(arena);
    pb_storage_esxi_file_set_datacenter(file, datacenter);
    pb_storage_esxi_file_set_datastore(file, datastore);
    file->path = path != NULL ? plain_path(path, arena) : NULL;
    return file->path != NULL && datacenter[0] != '\0' && datastore[0] != '\0' ? file : NULL;
}

enum atl_code storage_esxi_file_parse(const char *name, const char *ending, struct atl_arena *arena,
                                      Atoll__Storage__V1__EsxiFile **ret_file, struct atl_error *err)
{
    char *rest = atl_arena_strdup(arena, name);
    const char *datacenter = strsep(&rest, "/");
    const char *datastore = strsep(&rest, "/");
    Atoll__Storage__V1__EsxiFile *file = NULL;
    if (rest != NULL)
        file = new_file(storage_name_unescape(datacenter, arena), storage_name_unescape(datastore, arena),
                        storage_name_unescape(rest, arena), arena);
    if (file == NULL || !storage_name_ends_with(file->path, ending))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a name such as DATACENTER/DATASTORE/web/web%s",
                        name, ending);
    *ret_file = file;
    return ATL_OK;
}

const char *storage_esxi_file_name(const Atoll__Storage__V1__EsxiFile *file, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s/%s", storage_name_escape(file->datacenter, arena),
                            storage_name_escape(file->datastore, arena),
                            escape(file->path, suits_volume_id, true, arena));
}

const char *storage_esxi_file_label(const Atoll__Storage__V1__EsxiFile *file, struct atl_arena *arena)
{
    return atl_arena_format(arena, "[%s] %s", file->datastore, file->path);
}

const char *storage_esxi_file_url(const Atoll__Storage__V1__EsxiFile *file, struct atl_arena *arena)
{
    return atl_arena_format(
        arena, "/folder/%s?dcPath=%s&dsName=%s", escape(file->path, suits_url, true, arena),
        escape(file->datacenter, suits_url, false, arena), escape(file->datastore, suits_url, false, arena));
}

Atoll__Storage__V1__EsxiFile *storage_esxi_file_resolve(const Atoll__Storage__V1__EsxiFile *from,
                                                        const char *name, struct atl_arena *arena)
{
    static const char volumes[] = "/vmfs/volumes/";
    const char *end = name[0] == '[' ? strstr(name, "] ") : NULL;
    if (end != NULL)
        return new_file(from->datacenter, atl_arena_strndup(arena, name + 1, (size_t)(end - name - 1)),
                        end + 2, arena);
    if (atl_text_begins(name, volumes)) {
        char *rest = atl_arena_strdup(arena, name + strlen(volumes));
        const char *volume = strsep(&rest, "/");
        return new_file(from->datacenter, volume, rest, arena);
    }
    if (name[0] == '/' || name[0] == '\0' || from->path == NULL)
        return NULL;
    return new_file(from->datacenter, from->datastore, atl_arena_format(arena, "%s/../%s", from->path, name),
                    arena);
}
