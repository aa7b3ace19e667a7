/* Reads guests, section files and other files of settings onto sheets. */
#include <string.h>

#include "atoll/access/v1/realms.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "core/changes/sheets.h"
#include "pure/base/text.h"
#include "pure/config/files.h"
#include "pure/formats/lines.h"
#include "pure/storage/volid.h"

#define NOTIFICATION_SECRETS "priv/notifications.cfg"

/* --- one section --- */

/* Writes one section on one side of a sheet. */
struct section_writer {
    struct config_sheet *sheet;
    enum config_side side;
    const struct atl_message *table;
    const struct atl_message *shown; /* other fields of `table` are state; NULL: all are shown */
    const char *skipped;             /* names that are left out, each between blanks */
    const char *secret;              /* further secret names, in the same form; NULL: all are secret */
};

static bool names_have(const char *names, const char *name)
{
    const size_t length = strlen(name);
    for (const char *at = names; length > 0 && (at = strstr(at, name)) != NULL; at++)
        if (at > names && at[-1] == ' ' && at[length] == ' ')
            return true;
    return false;
}

static bool has_secret(const struct atl_field *field)
{
    for (size_t i = 0; field->sub != NULL && i < field->sub->count; i++)
        if (has_secret(&field->sub->fields[i]))
            return true;
    return (field->flags & ATL_F_SECRET) != 0;
}

/* Returns the names that it wrote, in the form of `skipped`. */
static const char *write_section(const struct section_writer *writer, const struct atl_section *section)
{
    struct atl_arena *arena = writer->sheet->arena;
    struct atl_buf written ATL_BUF_AT_EXIT = {0};
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_buf_char(&written, ' ');
    atl_params_encode(writer->table, section->message, arena, &params, &count);
    for (size_t i = 0; i < count; i++) {
        const char *name = params[i].name;
        const struct atl_field *field = atl_message_field(writer->shown ?: writer->table, name);
        if (field == NULL || names_have(writer->skipped, name))
            continue;
        config_sheet_put(writer->sheet, writer->side, name, params[i].value ?: "")->is_secret |=
            writer->secret == NULL || names_have(writer->secret, name) || has_secret(field) ||
            config_is_secret_key(name);
        atl_buf_printf(&written, "%s ", name);
    }

    for (size_t i = 0; i < section->unknown_count; i++) {
        const struct atl_line *line = &section->unknown[i];
        if (writer->table == &atl_msg_lxc_v1_File && atl_text_begins(line->key, "lxc."))
            config_sheet_put(writer->sheet, writer->side, line->key, line->value)->is_secret =
                config_is_secret_key(line->key);
        else if (!names_have(writer->skipped, line->key) && (line->key[0] != '\0' || line->value[0] != '\0'))
            config_sheet_put(writer->sheet, writer->side, CONFIG_OTHER_LINES,
                             atl_arena_format(arena, "%s %s", line->key, line->value))
                ->is_secret = true;
    }
    return atl_arena_strdup(arena, written.data);
}

/* --- guests --- */

const char *config_own_volume(const struct atl_message *table, const char *key, const char *value,
                              uint32_t vmid, struct atl_arena *arena)
{
    const struct atl_field *field = atl_message_field(table, key);
    if (field == NULL || value == NULL || field->volume == ATL_VOLUME_NONE ||
        field->volume == ATL_VOLUME_MEMORY)
        return NULL;

    char *rest = atl_arena_strdup(arena, value);
    for (const char *item; (item = atl_text_item(&rest, ",")) != NULL;) {
        const char *volume = atl_text_after(item, "file=") ?: atl_text_after(item, "volume=") ?: item;
        if (strchr(volume, '=') == NULL && atl_volid_owner(volume) == vmid)
            return volume;
    }
    return NULL;
}

static bool is_pending(const struct atl_section *section)
{
    return strcmp(section->name, "PENDING") == 0 || strcmp(section->name, "pve:pending") == 0;
}

/* A pending value counts as the setting. So the entry has the user who chose it, and a restart makes none. */
static const char *write_pending(const struct section_writer *writer, struct atl_section *section)
{
    struct atl_arena *arena = writer->sheet->arena;
    struct atl_buf names ATL_BUF_AT_EXIT = {0};
    char *rest = atl_arena_strdup(arena, atl_section_remove(section, "delete") ?: "");
    atl_buf_text(&names, write_section(writer, section));
    for (const char *name; (name = atl_text_item(&rest, ",;")) != NULL;)
        atl_buf_printf(&names, "%s ", name + (name[0] == '!'));
    return atl_arena_strdup(arena, names.data);
}

/* A snapshot exists from the end of its creation to the end of its removal. */
static void write_snapshot(struct config_sheets *sheets, struct section_writer writer,
                           const struct atl_section *section)
{
    if (atl_text_is(atl_message_text(writer.table, section->message, "snapstate", sheets->arena), "prepare"))
        return;
    writer.sheet = config_sheet_of(sheets, writer.sheet->object,
                                   atl_arena_format(sheets->arena, "snapshot/%.64s", section->name));
    if (writer.sheet->exists[writer.side])
        return;
    writer.sheet->exists[writer.side] = writer.sheet->is_brief = true;
    (void)config_sheet_put(writer.sheet, writer.side, "snapshot", section->name);
    (void)write_section(&writer, section);
}

static void find_lost_volumes(const struct section_writer *writer, const struct atl_section *section,
                              const struct config_changed_file *file)
{
    struct config_sheet *sheet = writer->sheet;
    const struct config_version *after = &file->at[CONFIG_AFTER];
    const uint32_t vmid = config_guest_path(file->path).vmid;
    struct atl_param *params = NULL;
    size_t count = 0;
    if (writer->side != CONFIG_BEFORE || after->bytes == NULL)
        return;

    atl_params_encode(writer->table, section->message, sheet->arena, &params, &count);
    for (size_t i = 0; i < count; i++) {
        const char *volume =
            config_own_volume(writer->shown, params[i].name, params[i].value, vmid, sheet->arena);
        if (volume != NULL && !atl_volid_named(after->bytes, after->size, volume))
            atl_list_add(&sheet->lost_volumes, volume, sheet->arena);
    }
}

static void write_guest(struct config_sheets *sheets, struct section_writer writer,
                        const struct config_changed_file *file)
{
    const struct config_version *version = &file->at[writer.side];
    struct atl_section *sections = NULL;
    size_t count = 0;
    const char *pending = " ";
    if (atl_guest_decode(writer.table, version->bytes, version->size, sheets->arena, &sections, &count,
                         NULL) != ATL_OK) {
        config_sheet_put_file(writer.sheet, CONFIG_OTHER_LINES, file);
        return;
    }

    for (size_t i = 1; i < count; i++) {
        if (is_pending(&sections[i])) {
            pending = write_pending(&writer, &sections[i]);
            find_lost_volumes(&writer, &sections[i], file);
        } else if (!atl_text_begins(sections[i].name, "special:")) {
            write_snapshot(sheets, writer, &sections[i]);
        }
    }
    writer.skipped = pending;
    (void)write_section(&writer, &sections[0]);
    find_lost_volumes(&writer, &sections[0], file);
}

bool config_read_guest(struct config_sheets *sheets, const struct config_changed_file *file)
{
    const struct config_guest_path guest = config_guest_path(file->path);
    const bool is_vm = guest.type == CONFIG_QEMU;
    if (guest.type == CONFIG_NO_GUEST)
        return false;

    struct section_writer writer = {
        .sheet = config_sheet_of(sheets, config_changes_owner(file->path, sheets->arena), NULL),
        .table = is_vm ? &atl_msg_qemu_v1_File : &atl_msg_lxc_v1_File,
        .shown = is_vm ? &atl_msg_qemu_v1_Config : &atl_msg_lxc_v1_Config,
        .skipped = "",
        .secret = ""};
    for (writer.side = CONFIG_BEFORE; writer.side < CONFIG_SIDES; writer.side++) {
        if (file->at[writer.side].bytes == NULL)
            continue;
        writer.sheet->exists[writer.side] = true;
        (void)config_sheet_put(writer.sheet, writer.side, "node",
                               atl_arena_strdup(sheets->arena, guest.node));
        write_guest(sheets, writer, file);
    }
    return true;
}

/* --- the settings of a node or of the cluster --- */

bool config_read_settings(struct config_sheets *sheets, const struct config_changed_file *file)
{
    const char *id_field = NULL;
    if (strcmp(file->path, "datacenter.cfg") != 0 && !config_path_below(file->path, "nodes/*/config"))
        return false;

    const char *object = config_changes_owner(file->path, sheets->arena) ?: "datacenter/options";
    struct section_writer writer = {.sheet = config_sheet_of(sheets, object, NULL),
                                    .table = atl_file_table(file->path, &id_field),
                                    .skipped = "",
                                    .secret = ""};
    for (writer.side = CONFIG_BEFORE; writer.side < CONFIG_SIDES; writer.side++) {
        const struct config_version *version = &file->at[writer.side];
        struct atl_section *sections = NULL;
        size_t count = 0;
        if (atl_guest_decode(writer.table, version->bytes ?: "", version->size, sheets->arena, &sections,
                             &count, NULL) == ATL_OK)
            (void)write_section(&writer, &sections[0]);
    }
    return true;
}

/* --- section files --- */

struct section_file {
    const struct atl_message *table;
    const char *id_field;
    const char *kind;
    const char *secret;
    bool defines; /* false: it adds settings to the objects of another file */
};

/* The address, the headers and the body of a webhook often hold its token. */
static struct section_file section_file_of(const char *path)
{
    const bool is_private = strcmp(path, NOTIFICATION_SECRETS) == 0;
    const bool is_of_pools = strcmp(path, "pools.cfg") == 0 || strcmp(path, "pool-names.cfg") == 0;
    const char *home = is_private ? "notifications.cfg" : path;
    const char *kind = is_of_pools ? "pool" : config_change_kind_in(home).name;
    struct section_file file = {.secret = is_private ? NULL : "", .defines = !is_private && !is_of_pools};
    if (kind == NULL)
        return file;

    file.kind = kind;
    file.table = atl_file_table(home, &file.id_field);
    if (strcmp(path, "notifications.cfg") == 0)
        file.secret = " url header body ";
    return file;
}

static bool is_section_header(const char *line, const void *table)
{
    char type[32];
    const size_t length = strspn(line, "abcdefghijklmnopqrstuvwxyz-_");
    if (length == 0 || length >= sizeof type || line[length] != ':')
        return line[0] == '\0';
    memcpy(type, line, length);
    type[length] = '\0';
    return atl_message_field(table, type) == NULL;
}

/* The jobs that synchronize realms share their file with the backup jobs, but have a table of their own. */
static void write_sections_of(struct config_sheets *sheets, const struct section_file *file,
                              enum config_side side, const char *text)
{
    struct atl_arena *arena = sheets->arena;
    struct section_writer writer = {.side = side, .table = file->table, .secret = file->secret};
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(file->table, "type", file->id_field, text, strlen(text), arena, &sections, &count,
                            NULL) != ATL_OK)
        return;

    writer.skipped = atl_arena_format(arena, " %s %s ", file->id_field, file->defines ? "" : "type");
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *message = sections[i].message;
        if (atl_text_is(atl_message_text(file->table, message, "type", arena), "realm-sync") !=
            (file->table == &atl_msg_access_v1_SyncJob))
            continue;
        writer.sheet =
            config_sheet_of(sheets, atl_arena_format(arena, "%s/%.255s", file->kind, sections[i].name), NULL);
        writer.sheet->exists[side] |= file->defines;
        if (strcmp(file->kind, "subnet") == 0)
            writer.sheet->vnet = atl_message_text(file->table, message, "vnet", arena);
        (void)write_section(&writer, &sections[i]);
    }
}

bool config_read_sections(struct config_sheets *sheets, const struct config_changed_file *file)
{
    const struct section_file own = section_file_of(file->path);
    struct section_file syncs = own;
    char *texts[CONFIG_SIDES];
    if (own.table == NULL || own.id_field == NULL)
        return false;

    syncs.table = &atl_msg_access_v1_SyncJob;
    config_texts_of(file, texts, sheets->arena);
    config_texts_trim(texts, is_section_header, own.table);
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
        write_sections_of(sheets, &own, side, texts[side]);
        if (strcmp(own.kind, "job") == 0)
            write_sections_of(sheets, &syncs, side, texts[side]);
    }
    return true;
}

/* --- files without a table --- */

/* Mappings and CPU models: a line that ends in the id, then indented lines. */
static void write_catalog_of(struct config_sheets *sheets, const char *kind, enum config_side side,
                             char *text)
{
    struct atl_lines lines = {.rest = text};
    struct config_sheet *sheet = NULL;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        char *key = NULL;
        char *value = NULL;
        char *colon = strchr(line, ':');
        if (strchr(" \t#", line[0]) == NULL) { /* also finds the NUL of an empty line */
            const char *id = atl_text_trim(colon != NULL ? colon + 1 : line);
            sheet = config_sheet_of(sheets, atl_arena_format(sheets->arena, "%s/%.255s", kind, id), NULL);
            sheet->exists[side] = true;
        } else if (sheet != NULL && line[0] != '\0' && line[0] != '#') {
            (void)atl_text_pair(atl_text_trim(line), &key, &value);
            config_sheet_put(sheet, side, key, value)->is_secret = config_is_secret_key(key);
        }
    }
}

/* ceph.conf, corosync.conf and the like. A key is preceded by the last `[name]` or `name {` above it. */
static void write_pairs_of(struct config_sheet *sheet, enum config_side side, char *text)
{
    struct atl_lines lines = {.rest = text};
    const char *block = "";
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        line = atl_text_trim(line);
        const size_t length = strcspn(line, "=:");
        if (line[0] == '[' || atl_text_ends(line, "{"))
            block = atl_arena_format(sheet->arena, "%.*s ", (int)strcspn(line, " {"), line);
        if (strchr("#;[", line[0]) != NULL || line[length] == '\0')
            continue;
        const char *key = atl_text_trim(atl_arena_strndup(sheet->arena, line, length));
        config_sheet_put(sheet, side, atl_arena_format(sheet->arena, "%.64s%.128s", block, key),
                         atl_text_trim(line + length + 1))
            ->is_secret = config_is_secret_key(key) || strstr(key, "key") != NULL;
    }
}

bool config_read_plain_lines(struct config_sheets *sheets, const struct config_changed_file *file)
{
    const struct atl_file_kind *kind = atl_file_kind_of(file->path);
    const bool is_catalog = kind != NULL && kind->form == ATL_FORM_CATALOG;
    char *texts[CONFIG_SIDES];
    if (!is_catalog && !names_have(" ceph.conf corosync.conf vzdump.conf ", file->path))
        return false;

    config_texts_of(file, texts, sheets->arena);
    for (enum config_side side = CONFIG_BEFORE; side < CONFIG_SIDES; side++) {
        if (is_catalog) {
            write_catalog_of(sheets, kind->change, side, texts[side]);
            continue;
        }
        struct config_sheet *sheet =
            config_sheet_of(sheets, atl_arena_format(sheets->arena, "file/%s", file->path), NULL);
        sheet->exists[side] = file->at[side].bytes != NULL;
        write_pairs_of(sheet, side, texts[side]);
    }
    return true;
}
