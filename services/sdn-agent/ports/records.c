/* Keeps a record of each plugged port, in memory and in the file RUN/sdn-agent/NAME. */
#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "ports/keeper.h"

struct sdn_plugged *sdn_port_records_find(const struct sdn_port_keeper *keeper, const char *name)
{
    struct sdn_plugged *plugged = keeper->plugged;
    while (plugged != NULL && strcmp(plugged->record.port.name, name) != 0)
        plugged = plugged->next;
    return plugged;
}

static void copy_record(struct sdn_plugged *plugged, const struct sdn_port_record *record)
{
    struct atl_arena old = plugged->texts; /* the record may borrow from it */
    plugged->texts = (struct atl_arena){0};
    plugged->record = *record;
    plugged->record.port = sdn_port_copy(&record->port, &plugged->texts);
    atl_arena_done(&old);
}

static struct sdn_plugged *add_plugged(struct sdn_port_keeper *keeper)
{
    struct sdn_plugged *plugged = atl_new0(struct sdn_plugged);
    plugged->next = keeper->plugged;
    keeper->plugged = plugged;
    return plugged;
}

void sdn_port_records_load(struct sdn_port_keeper *keeper)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *folder = keeper->sdn->record.folder;
    DIR *stream = opendir(folder);
    if (stream == NULL)
        return;
    for (const struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream)) {
        struct sdn_port_record record;
        ATL_FREE_AT_EXIT char *text =
            sdn_is_port_name(entry->d_name) ? sdn_read_file(folder, entry->d_name) : NULL;
        if (text != NULL && sdn_port_record_from_text(entry->d_name, text, &arena, &record))
            copy_record(add_plugged(keeper), &record);
    }
    (void)closedir(stream); /* read-only */
}

enum atl_code sdn_port_records_put(struct sdn_port_keeper *keeper, const struct sdn_port_record *record,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_plugged *plugged = sdn_port_records_find(keeper, record->port.name);
    const char *text = sdn_port_record_to_text(record, &arena);
    keeper->separation.is_current = false;
    copy_record(plugged ?: add_plugged(keeper), record);
    return sdn_write_file(keeper->sdn->record.folder, record->port.name, text, err);
}

static void free_plugged(struct sdn_plugged **link)
{
    struct sdn_plugged *plugged = *link;
    *link = plugged->next;
    atl_arena_done(&plugged->texts);
    free(plugged);
}

void sdn_port_records_remove(struct sdn_port_keeper *keeper, const char *name)
{
    struct sdn_plugged **link = &keeper->plugged;
    while (*link != NULL && strcmp((*link)->record.port.name, name) != 0)
        link = &(*link)->next;
    (void)sdn_write_file(keeper->sdn->record.folder, name, NULL, NULL); /* a leftover names no link */
    keeper->separation.is_current = false;
    if (*link != NULL)
        free_plugged(link);
}

void sdn_port_records_free(struct sdn_port_keeper *keeper)
{
    while (keeper->plugged != NULL)
        free_plugged(&keeper->plugged);
}
