/* Answers the lists of all sites from memory. */
#include "agent.h"
#include "atoll/site/v1/view.msg.h"
#include "bus/handlers.h"
#include "bus/packed.h"
#include "pure/codec/pack.h"
#include "pure/formats/letters.h"

static void describe_settings(Atoll__Site__V1__SiteRow *row, const struct site_link *link,
                              const struct site_state *state, struct atl_arena *arena)
{
    row->settings = link->site->settings;
    pb_site_site_row_copy_error(row, arena, state->error[0] != '\0' ? state->error : NULL);
    if (link->token == NULL)
        return;
    row->tokenid = atl_arena_strndup(arena, link->token, (size_t)(strrchr(link->token, '=') - link->token));
    pb_site_site_row_set_address(row, link->addresses.items[state->address].authority);
    pb_site_site_row_copy_fingerprint(row, arena, state->fingerprint[0] != '\0' ? state->fingerprint : NULL);
}

static Atoll__Site__V1__SiteRow *describe_site(struct site_agent *agent, struct site_link *link,
                                               const struct site_viewer *viewer, struct atl_arena *arena)
{
    static const char *const statuses[] = {"connecting", "online", "away"};
    const struct site_state state = site_link_state(link);
    auto row = pb_site_site_row_new(arena);
    row->site = link->site->site;
    row->type = link->site->type;
    row->digest = agent->digest;
    pb_site_site_row_set_status(row, statuses[state.status]);
    pb_site_site_row_set_since(row, state.since);
    pb_site_site_row_set_silent(row, site_link_is_silent(link, &state));
    pb_site_site_row_set_admin(row, viewer->is_admin);
    pb_site_site_row_copy_version(row, arena, state.version[0] != '\0' ? state.version : NULL);
    if (site_viewer_has(viewer, "Sys.Audit", "", ""))
        describe_settings(row, link, &state, arena);

    row->has_nodes = row->has_guests = row->has_running = true;
    for (size_t i = 0; i < viewer->resources->count; i++) {
        const struct site_row *entry = &viewer->resources->items[i];
        const bool is_guest = entry->vmid != 0 && site_viewer_sees(viewer, entry) == SITE_WHOLE;
        row->nodes += site_row_has_type(entry, "node");
        row->guests += is_guest;
        row->running += is_guest && entry->is_running;
    }
    return row;
}

/* A service that calls for itself sees everything. */
static enum atl_code find_subject(struct site_agent *agent, struct atl_request *request,
                                  struct atl_subject *ret_subject, struct atl_error *err)
{
    struct atl_principal principal = *atl_request_principal(request);
    principal.user = principal.user ?: "root@pam";
    return atl_authorizer_subject(agent->authorizer, &principal, ret_subject, err);
}

static enum atl_code list_sites(struct site_agent *agent, struct atl_request *request,
                                const Atoll__Site__V1__ListRequest *, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    ATL_TRY(find_subject(agent, request, &subject, err));

    auto reply = pb_site_site_list();
    for (size_t i = 0; i < agent->link_count; i++) {
        const struct site_viewer viewer = site_links_view(agent->links[i], &subject);
        if (viewer.sees_site)
            pb_site_site_list_add_entry(&reply, arena, NULL,
                                        describe_site(agent, agent->links[i], &viewer, arena));
    }
    return atl_request_reply(request, &reply.base);
}

static enum atl_code get_site(struct site_agent *agent, struct atl_request *request,
                              const Atoll__Site__V1__SiteRequest *in, struct atl_error *err)
{
    struct atl_subject subject;
    struct site_link *link = site_links_find(agent, in->site);
    if (link == NULL)
        return atl_fail(err, ATL_E_ABSENT, "site", "site '%s' does not exist", in->site);
    ATL_TRY(find_subject(agent, request, &subject, err));
    const struct site_viewer viewer = site_links_view(link, &subject);
    return atl_request_reply(request, &describe_site(agent, link, &viewer, atl_request_arena(request))->base);
}

struct search {
    const Atoll__Site__V1__Query *query;
    enum site_list list;
    struct atl_list words;
    int64_t total;
};

static enum site_list list_of(const struct atl_rpc *rpc)
{
    if (rpc->output == &atl_msg_site_v1_TaskList)
        return SITE_TASKS;
    if (rpc->output == &atl_msg_site_v1_WarningList)
        return SITE_WARNINGS;
    return rpc->output == &atl_msg_site_v1_UpdateList ? SITE_UPDATES : SITE_RESOURCES;
}

static void append_list(const Atoll__Site__V1__PackedList *list, struct atl_buf *out)
{
    (void)atl_buf_reserve(out, protobuf_c_message_get_packed_size(&list->base) + 1);
    out->length += protobuf_c_message_pack(&list->base, (uint8_t *)out->data + out->length);
}

static bool matches_search(const struct search *search, const struct site_row *row)
{
    for (size_t i = 0; i < search->words.count; i++)
        if (strstr(row->words, search->words.items[i]) == NULL)
            return false;
    return site_row_has_type(row, search->query->type);
}

/* Packed lists can be joined, so each site adds its own to the output. */
static void search_site(struct search *search, struct site_link *link, const struct site_viewer *viewer,
                        struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct site_state state = site_link_state(link);
    const struct site_rows *rows = link->shown[search->list];
    auto entry = pb_site_packed_row();
    entry.site = link->site->site;
    entry.has_row = true;
    if (state.status == SITE_AWAY)
        pb_site_packed_row_set_away_since(&entry, state.since);

    auto part = pb_site_packed_list();
    part.entry = atl_arena_array(&arena, ProtobufCBinaryData, rows->count + 1);
    for (size_t i = 0; i < rows->count; i++) {
        const struct site_row *row = &rows->items[i];
        const enum site_sight sight =
            matches_search(search, row) ? site_viewer_sees(viewer, row) : SITE_HIDDEN;
        if (sight == SITE_HIDDEN || (++search->total > search->query->limit && search->query->has_limit))
            continue;
        entry.row = sight == SITE_WHOLE ? row->packed : row->reduced;
        part.entry[part.n_entry++] = atl_pack(&entry.base, &arena);
    }
    append_list(&part, out);
}

static enum atl_code list_rows(struct site_agent *agent, struct atl_request *request,
                               const Atoll__Site__V1__Query *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    ATL_TRY(find_subject(agent, request, &subject, err));
    if (in->site != NULL)
        ATL_TRY(atl_subject_require_site(&subject, in->site, err));
    if (in->site != NULL && site_links_find(agent, in->site) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "site", "site '%s' does not exist", in->site);

    char *words = atl_arena_strdup(arena, in->search ?: "");
    atl_letters_fold(words);
    struct search search = {
        .query = in, .list = list_of(atl_request_rpc(request)), .words = atl_list_from_text(words, arena)};
    ATL_BUF_AT_EXIT struct atl_buf packed = {0};
    for (size_t i = 0; i < agent->link_count; i++) {
        const struct site_viewer viewer = site_links_view(agent->links[i], &subject);
        if (viewer.sees_site && (in->site == NULL || strcmp(in->site, viewer.site) == 0))
            search_site(&search, agent->links[i], &viewer, &packed);
    }

    auto end = pb_site_packed_list();
    pb_site_packed_list_set_total(&end, search.total);
    append_list(&end, &packed);
    atl_request_reply_packed(request, &packed);
    return ATL_OK;
}

ATL_HANDLERS(site_v1_View, struct site_agent, .List_try = list_sites, .Get_try = get_site,
             .ListResources_try = list_rows, .ListTasks_try = list_rows, .ListWarnings_try = list_rows,
             .ListUpdates_try = list_rows, .Read_try = site_rpc_call, .Change_try = site_rpc_call,
             .Probe_try = site_rpc_probe);

void site_serve_view(struct site_agent *agent)
{
    ATL_SERVE(agent->program->bus, site_v1_View, agent);
}
