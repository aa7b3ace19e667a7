/* Reads the entries of the bin onto sheets. The record has when each came and went, and not its content. */
#include <string.h>

#include "core/changes/sheets.h"
#include "pure/base/text.h"
#include "pure/guest/bin.h"

/* Returns NULL for a record that is gone, or only waits for its removal. */
static const Atoll__Bin__V1__Record *read_living(const struct config_changed_file *file,
                                                 enum config_side side, struct atl_arena *arena)
{
    const struct config_version *version = &file->at[side];
    const Atoll__Bin__V1__Record *record =
        version->bytes != NULL ? atl_bin_read(file->path, version->bytes, version->size, arena) : NULL;
    const enum atl_bin_state state = record != NULL ? atl_bin_state_of(record) : ATL_BIN_UNKNOWN;
    return state == ATL_BIN_MOVING || state == ATL_BIN_KEPT ? record : NULL;
}

static void write_end(struct config_sheet *sheet, const Atoll__Bin__V1__Record *record)
{
    if (record->transit != NULL)
        (void)config_sheet_put(sheet, CONFIG_BEFORE,
                               record->transit->is_return ? CONFIG_BIN_RETURNED : CONFIG_BIN_UNUSED, "1");
    for (size_t i = 0; i < record->n_volume; i++) {
        const Atoll__Bin__V1__Volume *volume = record->volume[i];
        if (volume->place != NULL && strcmp(volume->place, volume->volid) != 0)
            (void)config_sheet_put(sheet, CONFIG_BEFORE,
                                   atl_arena_format(sheet->arena, CONFIG_BIN_PLACE "%s", volume->volid),
                                   volume->place);
    }
}

bool config_read_bin(struct config_sheets *sheets, const struct config_changed_file *file)
{
    if (strcmp(file->path, CONFIG_UNDONE_PATH) == 0) {
        (void)config_sheet_put(config_sheet_of(sheets, CONFIG_UNDONE_OBJECT, NULL), CONFIG_AFTER, "done",
                               "1");
        return true;
    }
    if (!atl_text_begins(file->path, ATL_BIN_FOLDER))
        return false;

    const Atoll__Bin__V1__Record *before = read_living(file, CONFIG_BEFORE, sheets->arena);
    const Atoll__Bin__V1__Record *after = read_living(file, CONFIG_AFTER, sheets->arena);
    if ((before == NULL) == (after == NULL))
        return true;
    const Atoll__Bin__V1__Record *record = before ?: after;
    const enum config_side side = before != NULL ? CONFIG_BEFORE : CONFIG_AFTER;
    struct config_sheet *sheet = config_sheet_of(sheets, file->path, NULL);
    sheet->exists[side] = true;
    (void)config_sheet_put(sheet, side, "type", record->type);
    if (record->name != NULL)
        (void)config_sheet_put(sheet, side, "name", record->name);
    if (record->snapshot != NULL)
        (void)config_sheet_put(sheet, side, "snapshot", record->snapshot);
    if (before != NULL)
        write_end(sheet, before);
    return true;
}
