/* Imports the objects that act by themselves: HA resources, and jobs for backups, realms and replication. */
#include "core/pve/planner.h"

#define NO_GUEST "its guest is not imported"

static const char *adapt_resource(struct importer_import *import, struct config_entry *entry)
{
    return importer_has_guest(import, entry->id) ? NULL : NO_GUEST;
}

static const char *adapt_rule(struct importer_import *import, struct config_entry *entry)
{
    const struct atl_list resources = atl_list_from_text(config_entry_get(entry, "resources"), import->arena);
    for (size_t i = 0; i < resources.count; i++) {
        const char *colon = strchr(resources.items[i], ':');
        if (!importer_has_guest(import, colon != NULL ? colon + 1 : resources.items[i]))
            return atl_arena_format(import->arena, "%s is not imported", resources.items[i]);
    }
    return NULL;
}

/*
 * Leaves out every fence device. It would switch off a host of the source, and report a node of this cluster
 * as fenced.
 */
static const char *refuse_device(struct importer_import *, struct config_entry *)
{
    return "a fence device belongs to one machine; add it again if that machine is a node here";
}

void importer_ha(struct importer_import *import)
{
    (void)importer_merge(import, "ha/groups.cfg", NULL);
    (void)importer_merge(import, "ha/resources.cfg", adapt_resource);
    (void)importer_merge(import, "ha/rules.cfg", adapt_rule);
    (void)importer_merge(import, "ha/fence.cfg", refuse_device);
}

static const char *adapt_job(struct importer_import *import, struct config_entry *entry)
{
    const struct atl_list ids = atl_list_from_text(config_entry_get(entry, "vmid"), import->arena);
    for (size_t i = 0; i < ids.count; i++)
        if (!importer_has_guest(import, ids.items[i]))
            importer_note(import, IMPORTER_WARNING, config_entry_number(entry, "vmid"),
                          "job '%s' names guest %s, which is not imported", entry->id, ids.items[i]);

    if (config_entry_get(entry, "script") != NULL)
        importer_note(import, IMPORTER_WARNING, config_entry_number(entry, "script"),
                      "job '%s' runs %s, which must exist on each node", entry->id,
                      config_entry_get(entry, "script"));
    if (config_entry_get(entry, "schedule") == NULL)
        importer_note(import, IMPORTER_WARNING, entry->number, "job '%s' has no schedule, so it never runs",
                      entry->id);
    return NULL;
}

static const char *adapt_replication(struct importer_import *import, struct config_entry *entry)
{
    const char *vmid = atl_arena_strndup(import->arena, entry->id, strcspn(entry->id, "-"));
    const struct importer_guest *guest = atl_map_get(&import->guests, vmid);
    if (!importer_has_guest(import, vmid))
        return NO_GUEST;
    if (config_entry_get(entry, "remove_job") != NULL)
        return "the source was removing it";
    if (atl_text_is(config_entry_get(entry, "target"), guest->node))
        return "its target is now the node of the guest";

    importer_note(import, IMPORTER_WARNING, entry->number,
                  "job '%s' starts with a full copy; remove the replicas of Proxmox VE from its target first",
                  entry->id);
    return NULL;
}

void importer_jobs(struct importer_import *import)
{
    struct config_doc *ours = config_doc_load(import->in.tree, "jobs.cfg", import->arena);
    importer_merge_doc(import, ours, importer_read(import, importer_take(import, "jobs.cfg")), adapt_job);
    const struct importer_source_file *cron = importer_take(import, "vzdump.cron");
    if (cron != NULL && !importer_has(import, cron->path, cron->bytes, cron->size))
        importer_merge_doc(import, ours, importer_read_cron(import, cron), adapt_job);
    importer_put_doc(import, ours);
    (void)importer_merge(import, "replication.cfg", adapt_replication);
}
