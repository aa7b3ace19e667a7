/*
 * Watches that a guest which has come here runs only here. While its plan exists, the state of the plan has
 * that fact. The deletion of the plan moves it into the file of claims.
 */
#include "atoll/recovery/v1/recovery.msg.h"
#include "core/settings.h"
#include "pure/access/site_proof.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "recovery/run.h"

struct claims {
    struct atl_file file;
    Atoll__Recovery__V1__Claims *list;
};

static enum atl_code read_claims(struct atl_oneshot *call, struct claims *claims, struct atl_error *err)
{
    ATL_TRY(atl_oneshot_read(call, ATL_CLAIMS_FILE, &claims->file, err));
    claims->file.path = ATL_CLAIMS_FILE;
    claims->list =
        (void *)atl_unpack(&atl_msg_recovery_v1_Claims, claims->file.bytes, claims->file.size, call->arena);
    if (claims->list != NULL)
        return ATL_OK;
    (void)atl_fail(err, ATL_E_STATE, NULL, ATL_CLAIMS_FILE " is damaged");
    return ATL_E_STATE;
}

static void drop_claim(Atoll__Recovery__V1__Claims *list, uint32_t local_vmid)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->n_entry; i++)
        if (list->entry[i]->local_vmid != local_vmid)
            list->entry[kept++] = list->entry[i];
    list->n_entry = kept;
}

enum atl_code site_claims_take_over(struct site_run *run, struct atl_txn *txn, struct atl_error *err)
{
    struct claims claims;
    if (!site_run_has_moved(run))
        return ATL_OK;
    ATL_TRY(read_claims(run->call, &claims, err));
    for (size_t i = 0; i < run->state->n_members; i++) {
        auto claim = pb_recovery_claim_new(run->call->arena);
        claim->member = run->state->members[i];
        claim->site = run->plan->site;
        claim->plan = run->plan->plan;
        claim->local_vmid = claim->member->vmid + run->plan->settings->id_offset;
        if (!claim->member->is_here)
            continue;
        drop_claim(claims.list, claim->local_vmid);
        pb_recovery_claims_add_entry(claims.list, run->call->arena, NULL, claim);
    }

    if (atl_oneshot_is_absent(&claims.file))
        atl_txn_absent(txn, ATL_CLAIMS_FILE);
    else
        atl_txn_compare(txn, ATL_CLAIMS_FILE, claims.file.revision);
    const ProtobufCBinaryData bytes = atl_pack(&claims.list->base, &txn->arena);
    atl_txn_put(txn, ATL_CLAIMS_FILE, bytes.data, bytes.len);
    return ATL_OK;
}

/* --- the list --- */

/* It reads the sites from the view, so it never waits for one. */
struct watch {
    struct site_api here;
    struct atl_map guests;
    struct atl_map sites; /* to their struct watched_site */
    Atoll__Recovery__V1__ClaimList *rows;
    size_t capacity;
};

struct watched_site {
    bool is_known;
    struct atl_map guests;
};

static enum atl_code open_watch(struct atl_oneshot *call, struct watch *watch, struct atl_error *err)
{
    *watch = (struct watch){.here = site_api_of(call, call->arena, NULL),
                            .rows = pb_recovery_claim_list_new(call->arena)};
    return site_api_index_guests(&watch->here, &watch->guests, err);
}

static const struct watched_site *look_at_site(struct watch *watch, const char *name)
{
    struct atl_arena *arena = watch->here.scratch;
    struct watched_site *site = atl_map_get(&watch->sites, name);
    if (site != NULL)
        return site;
    const struct site_api api = site_api_of(watch->here.call, arena, name);
    const Atoll__Site__V1__SiteRow *link = NULL;
    site = atl_arena_new(arena, struct watched_site);
    site->is_known = site_api_read_link(&api, &link, NULL) == ATL_OK && atl_text_is(link->status, "online") &&
                     site_api_index_seen(&api, &site->guests, NULL) == ATL_OK;
    atl_map_put(&watch->sites, name, site, arena);
    return site;
}

/* run is NULL if the plan was removed. */
static void watch_guest(struct watch *watch, const Atoll__Recovery__V1__Claim *claim,
                        const struct site_run *run, bool is_busy)
{
    struct atl_arena *arena = watch->here.scratch;
    const Atoll__Cluster__V1__ResourcesRow *here =
        atl_map_get(&watch->guests, site_format_id(arena, claim->local_vmid));
    if (!site_guard_is_member(claim->member, here, true))
        return;
    const struct watched_site *site = look_at_site(watch, claim->site);
    const struct site_pair pair = {here,
                                   atl_map_get(&site->guests, site_format_id(arena, claim->member->vmid)),
                                   site->is_known, is_busy};
    auto row = pb_recovery_claim_row_new(arena);
    pb_recovery_claim_row_set_state(row, site_guard_watch(claim->member, pair));
    pb_recovery_claim_row_set_vmid(row, claim->local_vmid);
    pb_recovery_claim_row_set_old_vmid(row, claim->member->vmid);
    row->name = here->name;
    row->site = claim->site;
    row->plan = run != NULL ? claim->plan : NULL;
    if (row->state != NULL)
        pb_recovery_claim_list_add_entry(watch->rows, arena, &watch->capacity, row);
}

static void watch_plan(struct watch *watch, const struct site_run *run, bool is_busy)
{
    for (size_t i = 0; i < run->state->n_members; i++) {
        const Atoll__Recovery__V1__Claim claim = {.site = run->plan->site,
                                                  .plan = run->plan->plan,
                                                  .local_vmid = run->state->members[i]->vmid +
                                                                run->plan->settings->id_offset,
                                                  .member = run->state->members[i]};
        watch_guest(watch, &claim, run, is_busy);
    }
}

void site_claims_review(struct site_run *run)
{
    struct watch watch;
    if (open_watch(run->call, &watch, NULL) != ATL_OK)
        return; /* the survey fails too */
    watch_plan(&watch, run, false);
    for (size_t i = 0; i < watch.rows->n_entry; i++) {
        const Atoll__Recovery__V1__ClaimRow *row = watch.rows->entry[i];
        if (atl_text_is(row->state, "twice"))
            site_report_difference(run, "guest %" PRIu32 " runs at both sites", row->old_vmid);
        else if (atl_text_is(row->state, "unlocked"))
            site_report_note(run, "the old guest %" PRIu32 " is no longer locked", row->old_vmid);
    }
}

static enum atl_code list_claims(struct atl_oneshot *call, const Atoll__Recovery__V1__ListRequest *,
                                 struct atl_error *err)
{
    struct claims claims;
    struct site_file plans;
    struct watch watch;
    ATL_TRY(read_claims(call, &claims, err));
    ATL_TRY(site_file_read(call, &site_plan_collection, &plans, err));
    ATL_TRY(open_watch(call, &watch, err));
    for (size_t i = 0; i < plans.objects.count; i++) {
        SITE_RUN_AT_EXIT struct site_run run = {0};
        if (site_run_open(&run, call, plans.objects.items[i].name, &(struct atl_error){0}) == ATL_OK)
            watch_plan(&watch, &run, site_list_has("planmove,planreturn", site_run_find_owner(&run)));
    }
    for (size_t i = 0; i < claims.list->n_entry; i++)
        watch_guest(&watch, claims.list->entry[i], NULL, false);
    call->output = &watch.rows->base;
    return ATL_OK;
}

static enum atl_code delete_claim(struct atl_oneshot *call, const Atoll__Recovery__V1__ClaimRequest *in,
                                  struct atl_error *err)
{
    struct claims claims;
    ATL_TRY(read_claims(call, &claims, err));
    const size_t count = claims.list->n_entry;
    drop_claim(claims.list, in->vmid);
    if (claims.list->n_entry == count)
        return atl_fail(err, ATL_E_ABSENT, "vmid", "guest %" PRIu32 " has no claim, or its plan still exists",
                        in->vmid);
    return atl_oneshot_write_message(call, &claims.file, &claims.list->base, err);
}

/* --- the locks that a removed plan still owes --- */

static enum atl_code fence_claim(struct atl_oneshot *call, Atoll__Recovery__V1__Claim *claim,
                                 struct atl_error *err)
{
    const Atoll__Recovery__V1__Plan plan = {.plan = claim->plan, .site = claim->site};
    SITE_RUN_AT_EXIT struct site_run run = {.call = call, .plan = &plan};
    struct atl_map guests = {0};
    run.there = site_api_of(call, &run.scratch, claim->site);
    run.standby_tag = atl_arena_format(&run.scratch, SITE_STANDBY_TAG "%s", claim->plan);
    ATL_TRY(site_run_read_site(&run, &guests, err));
    return site_member_fence(&run, claim->member, &guests, err);
}

/* A claim ends with its site. It outlasts its guest, which may come back from the bin. */
static enum atl_code drop_orphans(struct atl_oneshot *call, struct claims *claims, struct atl_error *err)
{
    struct site_file sites;
    ATL_TRY(site_file_read(call, &site_collection, &sites, err));
    for (size_t i = claims->list->n_entry; i > 0; i--)
        if (atl_objects_find(&sites.objects, claims->list->entry[i - 1]->site) == NULL)
            drop_claim(claims->list, claims->list->entry[i - 1]->local_vmid);
    return atl_oneshot_write_message(call, &claims->file, &claims->list->base, err);
}

static bool is_claim_due(struct watch *watch, const Atoll__Recovery__V1__Claim *claim)
{
    const void *here = atl_map_get(&watch->guests, site_format_id(watch->here.scratch, claim->local_vmid));
    return claim->member->needs_fence && site_guard_is_member(claim->member, here, true) &&
           look_at_site(watch, claim->site)->is_known;
}

static enum atl_code tend_claims(struct atl_oneshot *call, const void *, struct atl_error *err)
{
    struct claims claims;
    struct watch watch;
    enum atl_code code = ATL_OK;
    ATL_TRY(read_claims(call, &claims, err));
    ATL_TRY(drop_orphans(call, &claims, err));
    ATL_TRY(open_watch(call, &watch, err));
    call->skips_task = true;
    for (size_t i = 0; i < claims.list->n_entry; i++) {
        Atoll__Recovery__V1__Claim *claim = claims.list->entry[i];
        struct atl_error error = {0};
        if (!is_claim_due(&watch, claim))
            continue;
        call->skips_task = false;
        if (call->task != NULL &&
            (fence_claim(call, claim, &error) != ATL_OK ||
             atl_oneshot_write_message(call, &claims.file, &claims.list->base, &error) != ATL_OK))
            code = atl_fail(err, ATL_E_STATE, NULL, "cannot lock the old guest %" PRIu32 ": %s",
                            claim->member->vmid, error.text);
    }
    return code;
}

ATL_ONESHOT(recovery_v1_Plans_ListClaims) = {.answer = list_claims};
ATL_ONESHOT(recovery_v1_Plans_DeleteClaim) = {.answer = delete_claim};
ATL_ONESHOT(recovery_v1_Plans_TendClaims) = {.answer_any = tend_claims, .work_any = tend_claims};
