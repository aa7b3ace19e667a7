/*
 * Any bytes can be read as the commands of a tunnel, and the borders of the pieces change nothing. The file
 * of an accepted guest names no volume from outside of the tunnel, and no lock.
 */
#include <string.h>

#include "atoll/remote/v1/tunnel.msg.h"
#include "core/migration/arrival.h"
#include "core/migration/control.h"
#include "core/migration/ct.h"
#include "core/vm/disks.h"

#define OWN "local:100/vm-100-disk-0.raw"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_config(char *conf, struct atl_arena *arena)
{
    auto volume = pb_remote_imported_new(arena);
    auto arrival = pb_remote_admit_request();
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_file file;
    struct compute_ct_doc doc;
    size_t count = 0;
    pb_remote_imported_set_volid(volume, OWN);
    pb_remote_imported_set_has_snapshots(volume, true);
    pb_remote_admit_request_add_volume(&arrival, arena, NULL, volume);
    arrival.config = conf;
    if (compute_arrival_read_vm(&arrival, arena, &file, NULL) == ATL_OK) {
        compute_file_write(&file, &text);
        atl_assert(compute_file_read(text.data, text.length, arena, &file, NULL) == ATL_OK);
        atl_assert(file.main->state->lock == NULL);
        for (const struct compute_disk *disk = compute_disks(file.main->config, arena); disk->name != NULL;
             disk++)
            atl_assert(strcmp(disk->volid, OWN) == 0 || disk->role == COMPUTE_DISK_MEDIUM);
    }
    if (compute_arrival_read_ct(&arrival, arena, &doc, NULL) != ATL_OK)
        return;
    atl_buf_done(&text);
    compute_ct_doc_write(&doc, &text);
    atl_assert(compute_ct_doc_read(text.data, text.length, arena, &doc, NULL) == ATL_OK);
    const struct compute_ct_move *named = compute_ct_moves(&doc, &count);
    atl_assert(compute_ct_doc_lock(&doc) == NULL && count == 1 && strcmp(named->volid, OWN) == 0);
}

/* Returns the number of valid commands. */
static size_t read_commands(const uint8_t *data, size_t size, size_t piece)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    size_t count = 0;
    for (size_t at = 0; at < size; at += piece) {
        struct compute_control_command command;
        const char *line = NULL;
        size_t length = 0;
        atl_buf_add(&input, data + at, size - at < piece ? size - at : piece);
        while (compute_control_take_line(&input, &arena, &line, &length, NULL) == ATL_OK && line != NULL) {
            if (compute_control_parse(line, length, &arena, &command, NULL) != ATL_OK)
                continue;
            count++;
            atl_assert(command.storage_count <= COMPUTE_CONTROL_STORAGES_MAX);
            if (command.verb == COMPUTE_CONTROL_CONFIG && piece == size)
                read_config(command.conf, &arena);
        }
    }
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 16384)
        return 0;
    atl_assert(read_commands(data, size, size) == read_commands(data, size, 7));
    return 0;
}
