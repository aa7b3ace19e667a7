/* The lines and volumes of a guest's file; see guest_file.h. */
#include "pure/codec/guest_file.h"

#include <string.h>
#include <strings.h>

#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

static const char *read_header(char *line)
{
    line[1 + strcspn(line + 1, "[]")] = '\0';
    const char *name = atl_text_trim(line + 1);
    if (strcasecmp(name, "PENDING") == 0 || strcasecmp(name, "pve:pending") == 0)
        return "PENDING";
    return name[0] != '\0' ? name : NULL;
}

struct atl_guest_file atl_guest_file_read(const void *bytes, size_t size, struct atl_arena *arena)
{
    struct atl_guest_file file = {0};
    struct atl_lines lines;
    const char *section = "";
    (void)atl_lines_init(&lines, bytes, size, arena, NULL);
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        char *key = NULL;
        char *value = NULL;
        line = atl_text_trim(line);
        if (line[0] == '[') {
            section = read_header(line) ?: section;
            ATL_PUSH(arena, &file, ((struct atl_guest_line){section, "", ""}));
        } else if (line[0] != '\0' && line[0] != '#') {
            (void)atl_text_cut_comment(line);
            (void)atl_text_pair(line, &key, &value);
            ATL_PUSH(arena, &file,
                     ((struct atl_guest_line){section, atl_text_lower(key), atl_text_unquote(value)}));
        }
    }
    return file;
}

const char *atl_guest_file_value(const void *bytes, size_t size, const char *section, const char *key,
                                 struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct atl_guest_file file = atl_guest_file_read(bytes, size, &scratch);
    for (size_t i = file.count; i-- > 0;)
        if (strcmp(file.items[i].key, key) == 0 && strcmp(file.items[i].section, section) == 0)
            return atl_arena_strdup(arena, file.items[i].value);
    return NULL;
}

bool atl_guest_file_may_name(const void *bytes, size_t size, const char *text)
{
    return size > 0 && memmem(bytes, size, text, strlen(text)) != NULL;
}

bool atl_guest_section_is_snapshot(const char *section)
{
    return section[0] != '\0' && strcmp(section, "PENDING") != 0 && strchr(section, ':') == NULL;
}

/* --- volumes --- */

enum atl_volume_role atl_volume_role_of(const char *key)
{
    for (const struct atl_volume_key *known = atl_volume_keys; known->stem != NULL; known++) {
        const char *index = atl_text_after(key, known->stem);
        if (index != NULL && index[strspn(index, "0123456789")] == '\0')
            return known->role;
    }
    return ATL_VOLUME_NONE;
}

static bool has_truth(const char *text, bool expected)
{
    bool value = !expected;
    return atl_bool_from_text(text, &value) && value == expected;
}

/* The volume may stand anywhere among the properties, with or without its key. */
static void read_property(char *part, struct atl_guest_volume *volume, struct atl_buf *options)
{
    char *equals = part + strcspn(part, "=:/");
    if (*equals != '=') {
        if (*equals != '\0' || volume->volume[0] == '\0')
            volume->volume = atl_text_trim(part);
        return;
    }
    *equals = '\0';
    const char *key = atl_text_lower(atl_text_trim(part));
    const char *value = atl_text_trim(equals + 1);
    if (strcmp(key, "file") == 0 || strcmp(key, "volume") == 0 || strcmp(key, "path") == 0)
        volume->volume = value;
    else if (strcmp(key, "size") == 0)
        volume->size = value;
    else if (strcmp(key, "format") != 0)
        atl_buf_printf(options, ",%s=%s", key, value);
    volume->is_cdrom |= strcmp(key, "media") == 0 && strcasecmp(value, "cdrom") == 0;
    volume->is_read_only |= strcmp(key, "ro") == 0 && has_truth(value, true);
    volume->is_shared |= strcmp(key, "shared") == 0 && has_truth(value, true);
    volume->skips_backup |= strcmp(key, "backup") == 0 && has_truth(value, false);
    volume->skips_replication |= strcmp(key, "replicate") == 0 && has_truth(value, false);
}

struct atl_guest_volume atl_guest_volume_of(const struct atl_guest_line *line, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf options = {0};
    struct atl_guest_volume volume = {.section = line->section,
                                      .key = line->key,
                                      .role = atl_volume_role_of(line->key),
                                      .volume = "",
                                      .is_cdrom = strcmp(line->key, "cdrom") == 0};
    char *rest = atl_arena_strdup(arena, line->value);
    for (char *part; (part = strsep(&rest, ",")) != NULL;)
        read_property(part, &volume, &options);
    volume.options = atl_arena_copy_text(arena, options.data) ?: "";
    return volume;
}

struct atl_guest_volumes atl_guest_volumes_read(const void *bytes, size_t size, struct atl_arena *arena)
{
    struct atl_guest_volumes volumes = {0};
    const struct atl_guest_file file = atl_guest_file_read(bytes, size, arena);
    for (size_t i = 0; i < file.count; i++)
        if (atl_volume_role_of(file.items[i].key) != ATL_VOLUME_NONE)
            ATL_PUSH(arena, &volumes, atl_guest_volume_of(&file.items[i], arena));
    return volumes;
}
