/* Copies ceph.conf to the node, starts its daemons, and sets noout for its OSDs while the node is away. */
#include <string.h>
#include <unistd.h>

#include "client.h"
#include "io/fs.h"
#include "pure/base/text.h"

static bool has_osds(const Atoll__Ceph__V1__Host *host)
{
    return host->n_daemons > 0 && atl_text_begins(host->daemons[host->n_daemons - 1], "osd.");
}

/*
 * Sets or clears noout for this node's OSDs. The flag stays until the OSDs are up again, because Ceph counts
 * the time since an OSD went down.
 */
static enum atl_code keep_noout(struct ceph_client *ceph, const Atoll__Ceph__V1__UpkeepRequest *in,
                                Atoll__Ceph__V1__UpkeepReply *reply, struct atl_error *err)
{
    struct atl_arena *arena = ceph->call->arena;
    const char *marker = atl_arena_format(arena, "%s/storage-agent/ceph-noout", ceph->call->state_dir);
    const bool is_ours = access(marker, F_OK) == 0;
    if (is_ours == in->wants_noout || (!is_ours && !has_osds(reply->host)))
        return ATL_OK;

    ATL_TRY(ceph_read_state(ceph, CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(OSD_TREE), err));
    const Atoll__Ceph__V1__OsdList *osds = ceph_list_osds(&ceph->state);
    const char *host = NULL;
    bool are_up = true;
    for (size_t i = 0; i < osds->n_entry; i++)
        if (ceph_has_text(reply->host->daemons, reply->host->n_daemons, osds->entry[i]->name)) {
            host = osds->entry[i]->host ?: host;
            are_up = are_up && strcmp(osds->entry[i]->status, "down") != 0;
        }
    pb_ceph_upkeep_reply_set_is_pending(reply, is_ours && !are_up && in->waits_for_osds);
    if (reply->is_pending)
        return ATL_OK;

    if (host != NULL)
        ATL_TRY(ceph_run(ceph, ceph_noout(host, in->wants_noout, arena), err));
    if (in->wants_noout)
        return atl_fs_replace(marker, "", 0,
                              &(const struct atl_fs_replace_options){.sync = true, .sync_folder = true}, err);
    (void)unlink(marker); /* if this fails, the next round clears the flag again */
    return ATL_OK;
}

static enum atl_code keep_node(struct atl_oneshot *call, const Atoll__Ceph__V1__UpkeepRequest *in,
                               struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ceph_send(&ceph, ceph_new_job(&ceph, ATL_CEPH_SYNC), &report, err));

    /* storage-agent records the node's daemons even if Ceph does not answer. */
    auto reply = pb_ceph_upkeep_reply_new(call->arena);
    struct atl_error cause = {0};
    reply->host = report->host;
    if (reply->host != NULL && keep_noout(&ceph, in, reply, &cause) != ATL_OK)
        pb_ceph_upkeep_reply_copy_failure(reply, call->arena, cause.text);
    call->output = &reply->base;
    return ATL_OK;
}

ATL_ONESHOT(ceph_v1_CephUpkeep_Keep) = {.answer = keep_node};
