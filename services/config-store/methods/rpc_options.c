/* /cluster/options: datacenter.cfg. */
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/options.msg.h"
#include "bus/handlers.h"
#include "config.h"
#include "core/tree/datacenter.h"
#include "pure/base/array.h"
#include "pure/config/cluster_options.h"
#include "pure/formats/digest.h"
#include "pure/formats/url.h"
#include "pure/guest/tags.h"
#include "tree/cache_text.h"
#include "tree/file_edit.h"
#include "view/view.h"

constexpr int TAGS_MAX = 4096;

#define DATACENTER "datacenter.cfg"

/* --- reading --- */

struct tags {
    char **items;
    size_t count;
    size_t capacity;
};

static void add_tags(struct tags *tags, const char *text, struct atl_arena *arena)
{
    for (const char *at = text; *at != '\0' && tags->count < TAGS_MAX;) {
        at += strspn(at, ";, ");
        size_t length = strcspn(at, ";, ");
        if (length > 0) {
            ATL_PUSH(arena, tags, atl_arena_strndup(arena, at, length));
        }
        at += length;
    }
}

/* Returns the distinct tags of the policy and of the guests that the caller may see, if it may assign them.
 */
static struct tags tags_of(struct config_service *config, struct atl_subject *subject,
                           const struct atl_tag_policy *policy, struct atl_arena *arena)
{
    struct tags tags = {0};
    size_t count = 0;
    size_t kept = 0;
    struct config_guest_row *const *guests = config_status_guests(config_view_status(config->view), &count);
    atl_privs audit = atl_priv_from_text("VM.Audit");
    const bool assigns_any = atl_subject_may(subject, "/", atl_priv_from_text("Sys.Modify"), 0);
    add_tags(&tags, policy->listed ?: "", arena);
    add_tags(&tags, policy->registered ?: "", arena);
    for (size_t i = 0; i < count; i++)
        if (guests[i]->row.tags != NULL && atl_subject_may(subject, guests[i]->acl_path, audit, 0))
            add_tags(&tags, guests[i]->row.tags, arena);
    if (tags.count > 0)
        qsort(tags.items, tags.count, sizeof tags.items[0], atl_compare_texts);
    for (size_t i = 0; i < tags.count; i++)
        if ((kept == 0 || strcmp(tags.items[kept - 1], tags.items[i]) != 0) &&
            (assigns_any || atl_tag_policy_allows(policy, tags.items[i], true)))
            tags.items[kept++] = tags.items[i];
    tags.count = kept;
    return tags;
}

static void warn_about_tag_access(struct atl_request *request, const char *value)
{
    struct atl_errors *errors = atl_arena_new(atl_request_arena(request), struct atl_errors);
    if (value != NULL)
        atl_tag_access_check(value, atl_request_arena(request), errors);
    if (errors->count > 0)
        atl_request_warn(request, DATACENTER ": user-tag-access is faulty, so users may set no tag: %s",
                         errors->items[0].text);
}

static void warn_about_file(struct atl_request *request, const char *text, size_t size)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_warnings unused = {.arena = arena, .file = DATACENTER};
    atl_request_warn_file(request, DATACENTER, text, size);
    atl_cluster_options_warn_unused(config_datacenter_read(text ?: "", size, arena), &unused);
    for (size_t i = 0; i < unused.count; i++)
        atl_request_warn(request, "%s", unused.items[i].text);
}

static void handle_get(struct config_service *config, struct atl_request *request,
                       const Atoll__Cluster__V1__GetOptionsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    char digest[ATL_DIGEST_SIZE];
    size_t size = 0;
    if (!config_get_subject(config, request, &subject))
        return;
    const char *text = config_text_ahead(config, DATACENTER, &size);
    auto reply = pb_cluster_get_options_reply();
    reply.options = config_datacenter_read(text, size, arena);
    if (atl_subject_may(&subject, "/", atl_priv_from_text("Sys.Audit"), 0)) {
        warn_about_file(request, text, size);
        warn_about_tag_access(request, reply.options->user_tag_access);
        atl_digest(text, size, digest);
        reply.digest = atl_arena_strdup(arena, digest);
        config_datacenter_complete(reply.options, arena);
    } else {
        config_datacenter_reduce(reply.options);
    }
    if (!atl_subject_may(&subject, "/", atl_priv_from_text("Sys.Modify"), 0))
        reply.options->http_proxy = atl_url_mask_password(reply.options->http_proxy, arena);
    const struct atl_tag_policy policy = atl_tag_policy_read(text, size, arena);
    struct tags tags = tags_of(config, &subject, &policy, arena);
    reply.objects = config_datacenter_objects(reply.options, arena);
    reply.allowed_tags = tags.items;
    reply.n_allowed_tags = tags.count;
    (void)atl_request_reply(request, &reply.base);
}

static void handle_get_login(struct config_service *config, struct atl_request *request,
                             const Atoll__Cluster__V1__GetOptionsRequest *)
{
    size_t size = 0;
    const char *text = config_text_ahead(config, DATACENTER, &size);
    const Atoll__Cluster__V1__Datacenter *options =
        config_datacenter_read(text, size, atl_request_arena(request));
    auto reply = pb_cluster_login_options();
    reply.consent_text = options->consent_text;
    reply.language = options->language;
    (void)atl_request_reply(request, &reply.base);
}

/* --- changing --- */

static bool change_options(struct config_edit *edit, const void *params)
{
    struct atl_arena *arena = atl_request_arena(edit->request);
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    struct atl_error err = {0};
    struct atl_buf out = {0};
    size_t size = 0;
    const char *text = config_text_ahead(edit->config, DATACENTER, &size);
    errors->count = 0;
    enum atl_code code = config_datacenter_change(text, size, params, arena, &out, errors, &err);
    if (code == ATL_OK && atl_cluster_bin_days(out.data) < atl_cluster_bin_days(text))
        code = atl_authorizer_require_destroy(edit->config->authorizer, atl_request_principal(edit->request),
                                              "/", "a shorter time for the bin", &err);
    if (code != ATL_OK) {
        atl_buf_done(&out);
        atl_request_fail(edit->request, &err, errors->count > 0 ? errors : NULL);
        return false;
    }
    static const char *const audit[] = {"Sys.Audit", NULL};
    if (atl_authorizer_require(edit->config->authorizer, atl_request_principal(edit->request), "/", audit,
                               &err) == ATL_OK)
        warn_about_file(edit->request, out.data, out.length);
    config_edit_file(edit, DATACENTER, &out);
    config_edit_finish(edit);
    return true;
}

static void handle_set(struct config_service *config, struct atl_request *request,
                       const Atoll__Cluster__V1__SetOptionsRequest *in)
{
    config_edit_run(config, request, change_options, &in->base);
}

ATL_HANDLERS(cluster_v1_DatacenterOptions, struct config_service, .GetOptions = handle_get,
             .GetLoginOptions = handle_get_login, .SetOptions = handle_set);

void config_serve_options(struct config_service *config)
{
    ATL_SERVE(config->bus, cluster_v1_DatacenterOptions, config);
}
