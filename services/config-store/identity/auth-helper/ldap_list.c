/* Lists the users and groups of a directory, and resolves the members of the groups. */
#include <stdlib.h>
#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/nesting.h"
#include "core/identity/realms.h"
#include "core/identity/sync.h"
#include "identity/auth-helper/ldap_session.h"
#include "io/loop.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"
#include "pure/formats/utf8.h"

constexpr int PAGE_TIMEOUT_S = 30;
constexpr int VALUE_BYTES_MAX = 1024;
enum {
    NAME,
    EMAIL,
    FIRSTNAME,
    LASTNAME,
    COMMENT,
    MEMBER_OF,
    PRIMARY_GROUP,
    ACCOUNT_CONTROL,
    ACCOUNT_EXPIRES,
    ACCOUNT_LOCK,
    CLASSES,
    USER_ATTRIBUTES
};

/* A user's DN or name, or the DN or number of a group that the user is in. */
struct link {
    const char *key;
    uint32_t user;
};

struct links {
    struct link *items;
    size_t count;
    size_t capacity;
};

struct lister {
    struct atl_arena *arena;
    Atoll__Access__V1__Listing *listing;
    size_t users_capacity;
    size_t groups_capacity;
    size_t members_capacity; /* of the last group */
    const char *attributes[USER_ATTRIBUTES + 1];
    struct links by_dn;
    struct links by_name;
    struct links by_group;
    struct links by_primary_group;
    struct config_nesting nesting;
};

/* Returns NULL for a value that is not a short text. */
static char *text_of(const struct berval *value, struct atl_arena *arena)
{
    if (value->bv_len == 0 || value->bv_len > VALUE_BYTES_MAX ||
        memchr(value->bv_val, '\0', value->bv_len) != NULL || !atl_utf8_valid(value->bv_val, value->bv_len))
        return NULL;
    return atl_arena_strndup(arena, value->bv_val, value->bv_len);
}

static struct atl_list values_of(struct config_ldap *ldap, LDAPMessage *entry, const char *attribute)
{
    struct atl_list list = {0}; /* in the server's order */
    struct berval **values = ldap_get_values_len(ldap->handle, entry, attribute);
    for (size_t i = 0; values != NULL && values[i] != NULL; i++) {
        const char *text = text_of(values[i], ldap->job->arena);
        if (text != NULL)
            atl_list_append(&list, text, ldap->job->arena);
    }
    ldap_value_free_len(values);
    return list;
}

static const char *first_value(struct config_ldap *ldap, LDAPMessage *entry, const char *attribute)
{
    const struct atl_list values = values_of(ldap, entry, attribute);
    return values.count > 0 ? values.items[0] : NULL;
}

static const char *normalise_dn(const char *dn, struct atl_arena *arena)
{
    char *normal = NULL;
    if (dn == NULL ||
        ldap_dn_normalize(dn, LDAP_DN_FORMAT_LDAP, &normal, LDAP_DN_FORMAT_LDAPV3) != LDAP_SUCCESS ||
        normal == NULL)
        return "";
    char *copy = atl_text_lower(atl_arena_strdup(arena, normal));
    ldap_memfree(normal);
    return copy;
}

/* --- links --- */

static void add_link(struct lister *lister, struct links *links, const char *key)
{
    ATL_PUSH(lister->arena, links, (struct link){.key = key, .user = (uint32_t)lister->listing->n_user});
}

static int compare_links(const void *a, const void *b)
{
    return strcmp(((const struct link *)a)->key, ((const struct link *)b)->key);
}

static void sort_links(struct links *links)
{
    if (links->count > 0)
        qsort(links->items, links->count, sizeof *links->items, compare_links);
}

static void add_members(struct lister *lister, Atoll__Access__V1__ListedGroup *group,
                        const struct links *links, const char *key)
{
    const struct link wanted = {.key = key};
    const struct link *link = links->count > 0 && key[0] != '\0'
                                  ? bsearch(&wanted, links->items, links->count, sizeof wanted, compare_links)
                                  : NULL;
    if (link == NULL)
        return;
    while (link > links->items && strcmp(link[-1].key, key) == 0)
        link--;
    for (; link < links->items + links->count && strcmp(link->key, key) == 0; link++)
        pb_access_listed_group_add_member(group, lister->arena, &lister->members_capacity, link->user);
}

/* --- entries --- */

/* Returns the value of the DN's first part if that part has this attribute. attribute NULL: any. */
static const char *first_part(const char *dn, const char *attribute, struct atl_arena *arena)
{
    LDAPDN parts = NULL;
    if (dn == NULL || ldap_str2dn(dn, &parts, LDAP_DN_FORMAT_LDAP) != LDAP_SUCCESS || parts == NULL)
        return NULL;
    const char *found = text_of(&parts[0][0]->la_attr, arena);
    const bool fits = attribute == NULL || (found != NULL && strcasecmp(found, attribute) == 0);
    const char *name = fits ? text_of(&parts[0][0]->la_value, arena) : NULL;
    ldap_dnfree(parts);
    return name;
}

/* The server's access rules may hide the attribute. The entry has not vanished, and its DN may name it. */
static const char *name_of(struct config_ldap *ldap, LDAPMessage *entry, const char *dn,
                           const char *attribute)
{
    const char *name = attribute != NULL ? first_value(ldap, entry, attribute) : NULL;
    return name ?: first_part(dn, attribute, ldap->job->arena);
}

/* A computer also has the class user. With a filter for this, a proxy that lacks the class would list nobody.
 */
static bool is_unwanted_computer(struct config_ldap *ldap, LDAPMessage *entry)
{
    if (!config_ldap_is_ad(ldap) || ldap->job->server->user_classes != NULL)
        return false;
    const struct atl_list classes = values_of(ldap, entry, "objectClass");
    return ATL_TEXTS_HAVE(classes.items, classes.count, "computer");
}

static void on_user(struct config_ldap *ldap, LDAPMessage *entry, void *user)
{
    struct lister *lister = user;
    if (is_unwanted_computer(ldap, entry))
        return;
    auto listed = pb_access_listed_user_new(lister->arena);
    char *dn = ldap_get_dn(ldap->handle, entry);
    pb_access_listed_user_set_name(listed, name_of(ldap, entry, dn, lister->attributes[NAME]));
    pb_access_listed_user_set_email(listed, first_value(ldap, entry, lister->attributes[EMAIL]));
    pb_access_listed_user_set_firstname(listed, first_value(ldap, entry, lister->attributes[FIRSTNAME]));
    pb_access_listed_user_set_lastname(listed, first_value(ldap, entry, lister->attributes[LASTNAME]));
    pb_access_listed_user_set_comment(listed, first_value(ldap, entry, lister->attributes[COMMENT]));
    const struct config_account_state state = {
        .control = first_value(ldap, entry, lister->attributes[ACCOUNT_CONTROL]),
        .expires = first_value(ldap, entry, lister->attributes[ACCOUNT_EXPIRES]),
        .lock = first_value(ldap, entry, lister->attributes[ACCOUNT_LOCK])};
    if (config_account_is_disabled(&state, atl_clock_wall_seconds()))
        pb_access_listed_user_set_disabled(listed, true);
    add_link(lister, &lister->by_dn, normalise_dn(dn, lister->arena));
    ldap_memfree(dn);
    add_link(lister, &lister->by_name, listed->name ?: "");
    add_link(lister, &lister->by_primary_group,
             first_value(ldap, entry, lister->attributes[PRIMARY_GROUP]) ?: "");
    const struct atl_list groups = values_of(ldap, entry, "memberOf");
    for (size_t i = 0; i < groups.count; i++)
        add_link(lister, &lister->by_group, normalise_dn(groups.items[i], lister->arena));
    pb_access_listing_add_user(lister->listing, lister->arena, &lister->users_capacity, listed);
}

/* Adds the direct members. It notes the entries that are no listed users as possible inner groups. */
static void read_members(struct config_ldap *ldap, LDAPMessage *entry, struct lister *lister, const char *dn,
                         Atoll__Access__V1__ListedGroup *group)
{
    static const char *const with_dns[] = {"member", "uniqueMember"};
    lister->members_capacity = 0;
    add_members(lister, group, &lister->by_group, dn);
    add_members(lister, group, &lister->by_primary_group,
                first_value(ldap, entry, "primaryGroupToken") ?: "");
    for (size_t k = 0; k < ATL_COUNT(with_dns); k++) {
        const struct atl_list members = values_of(ldap, entry, with_dns[k]);
        for (size_t i = 0; i < members.count; i++) {
            const char *member = normalise_dn(members.items[i], lister->arena);
            const size_t count = group->n_member;
            add_members(lister, group, &lister->by_dn, member);
            if (group->n_member == count && ldap->job->server->nested_groups)
                config_nesting_add_pair(&lister->nesting, dn, member);
        }
    }
    const struct atl_list names = values_of(ldap, entry, "memberUid");
    for (size_t i = 0; i < names.count; i++)
        add_members(lister, group, &lister->by_name, names.items[i]);
}

static const char *read_dn(struct config_ldap *ldap, LDAPMessage *entry)
{
    char *dn = ldap_get_dn(ldap->handle, entry);
    const char *copy = atl_arena_copy_text(ldap->job->arena, dn);
    ldap_memfree(dn);
    return copy;
}

static void on_nested_group(struct config_ldap *ldap, LDAPMessage *entry, void *user)
{
    struct lister *lister = user;
    auto group = pb_access_listed_group_new(lister->arena);
    const char *dn = normalise_dn(read_dn(ldap, entry), lister->arena);
    read_members(ldap, entry, lister, dn, group);
    config_nesting_add_group(&lister->nesting, dn, group);
    const struct atl_list outer = values_of(ldap, entry, "memberOf");
    for (size_t i = 0; i < outer.count; i++)
        config_nesting_add_pair(&lister->nesting, normalise_dn(outer.items[i], lister->arena), dn);
}

static void on_group(struct config_ldap *ldap, LDAPMessage *entry, void *user)
{
    struct lister *lister = user;
    auto group = pb_access_listed_group_new(lister->arena);
    const char *dn = read_dn(ldap, entry);
    pb_access_listed_group_set_name(group, name_of(ldap, entry, dn, ldap->job->server->group_name_attr));
    if (ldap->job->server->nested_groups)
        config_nesting_resolve(&lister->nesting, normalise_dn(dn, lister->arena), group);
    else
        read_members(ldap, entry, lister, normalise_dn(dn, lister->arena), group);
    pb_access_listing_add_group(lister->listing, lister->arena, &lister->groups_capacity, group);
}

/* --- searches --- */

/* The classes have passed the check of their format. filter is the administrator's, or NULL. */
static const char *build_filter(const char *classes, const char *filter, struct atl_arena *arena)
{
    const struct atl_list list = atl_list_from_text(classes, arena);
    const char *any = "";
    for (size_t i = 0; i < list.count; i++)
        any = atl_arena_format(arena, "%s(objectClass=%s)", any, list.items[i]);
    if (filter == NULL)
        return atl_arena_format(arena, "(|%s)", any);
    return filter[0] == '(' ? atl_arena_format(arena, "(&(|%s)%s)", any, filter)
                            : atl_arena_format(arena, "(&(|%s)(%s))", any, filter);
}

static const char *setting_or_default(const char *value, const char *name)
{
    return value ?: atl_message_field(&atl_msg_access_v1_ServerSettings, name)->fallback;
}

static enum atl_code list_users(struct config_ldap *ldap, struct lister *lister, struct atl_error *err)
{
    static const char *const properties[] = {
        [EMAIL] = "email", [FIRSTNAME] = "firstname", [LASTNAME] = "lastname", [COMMENT] = "comment"};
    const struct config_auth_job *job = ldap->job;
    lister->attributes[NAME] = config_ldap_user_attribute(ldap);
    for (size_t i = EMAIL; i <= COMMENT; i++)
        lister->attributes[i] = config_realm_attribute(job->request->realm, properties[i], job->arena);
    /* Active Directory leaves out `member` in a group with more than 1500 members, also for a realm of type
     * ldap. */
    lister->attributes[MEMBER_OF] = "memberOf";
    lister->attributes[PRIMARY_GROUP] = "primaryGroupID"; /* neither member nor memberOf shows this group */
    lister->attributes[ACCOUNT_CONTROL] = "userAccountControl";
    lister->attributes[ACCOUNT_EXPIRES] = "accountExpires";
    lister->attributes[ACCOUNT_LOCK] = "nsAccountLock";
    lister->attributes[CLASSES] = "objectClass";
    const struct config_ldap_search search = {
        .base = config_ldap_base(ldap),
        .base_field = "base_dn",
        .filter_field = "filter",
        .filter = build_filter(setting_or_default(job->server->user_classes, "user_classes"),
                               job->server->filter, job->arena),
        .attributes = lister->attributes,
        .timeout_s = PAGE_TIMEOUT_S,
        .on_entry = on_user,
        .user = lister};
    return config_ldap_search(ldap, &search, err);
}

static enum atl_code list_groups(struct config_ldap *ldap, struct lister *lister, struct atl_error *err)
{
    const Atoll__Access__V1__ServerSettings *server = ldap->job->server;
    sort_links(&lister->by_dn);
    sort_links(&lister->by_name);
    sort_links(&lister->by_group);
    sort_links(&lister->by_primary_group);
    const char *classes = setting_or_default(server->group_classes, "group_classes");
    struct config_ldap_search search = {
        .base = server->group_dn ?: config_ldap_base(ldap),
        .base_field = "group_dn",
        .filter_field = "group_filter",
        .filter = build_filter(classes, NULL, lister->arena),
        .attributes = (const char *const[]){"member", "uniqueMember", "memberUid", "memberOf",
                                            "primaryGroupToken", server->group_name_attr, NULL},
        .timeout_s = PAGE_TIMEOUT_S,
        .on_entry = on_nested_group,
        .user = lister};
    if (server->nested_groups) { /* an inner group counts even if group_filter leaves it out */
        ATL_TRY(config_ldap_search(ldap, &search, err));
        config_nesting_finish(&lister->nesting, lister->listing->n_user);
    }

    search.filter = build_filter(classes, server->group_filter, lister->arena);
    search.on_entry = on_group;
    return config_ldap_search(ldap, &search, err);
}

static enum atl_code list_directory(struct config_ldap *ldap, struct atl_error *err)
{
    const struct config_auth_job *job = ldap->job;
    struct lister lister = {
        .arena = job->arena, .listing = pb_access_listing_new(job->arena), .nesting.arena = job->arena};
    enum atl_code code = config_ldap_bind_reader(ldap, err);
    if (code == ATL_OK)
        code = list_users(ldap, &lister, err);
    if (code == ATL_OK && job->request->with_groups)
        code = list_groups(ldap, &lister, err);
    /* The root of a domain always refers to its DNS and configuration partitions, which have no users. */
    pb_access_listing_set_referred(lister.listing, ldap->was_referred && !config_ldap_is_ad(ldap));
    job->reply->listing = lister.listing;
    return code;
}

enum atl_code config_ldap_list(const struct config_auth_job *job, struct atl_error *err)
{
    return config_ldap_run(job, list_directory, err);
}
