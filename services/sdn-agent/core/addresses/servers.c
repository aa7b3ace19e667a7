/* Reads and changes the IPAMs and DNS servers; see servers.h. */
#include "core/addresses/servers.h"

#include <string.h>

#include "atoll/sdn/v1/address.msg.h"

enum { SERVERS_MAX = 256 };

const struct sdn_server_kind sdn_server_kinds[SDN_SERVER_FILES] = {
    [SDN_IPAMS] = {"sdn/ipams.cfg", "IPAM", "ipam", "token", "ipam", "/sdn/ipams", &atl_msg_sdn_v1_Ipam,
                   &atl_msg_sdn_v1_IpamRow},
    [SDN_NAME_SERVERS] = {"sdn/dns.cfg", "DNS server", "dns", "key", "dns reversedns", "/sdn/dns",
                          &atl_msg_sdn_v1_NameServer, &atl_msg_sdn_v1_NameServerRow},
};

static ProtobufCMessage *new_server(enum sdn_server_file file, const char *name, const char *type,
                                    struct atl_arena *arena)
{
    const struct atl_param header[] = {{"id", name}, {"type", type}};
    ProtobufCMessage *message = NULL;
    const enum atl_code code =
        atl_params_decode(sdn_server_kinds[file].table, header, ATL_COUNT(header), arena, &message, NULL);
    atl_assert(code == ATL_OK);
    return message;
}

/* Returns a copy in which the section is added or replaced, or removed if message is NULL. */
static struct sdn_sections with_section(const struct sdn_sections *old, const char *name,
                                        ProtobufCMessage *message, struct atl_arena *arena)
{
    struct sdn_sections copy = *old;
    bool is_found = false;
    copy.items = atl_arena_array(arena, struct atl_section, old->count + 1);
    copy.count = 0;
    for (size_t i = 0; i < old->count; i++) {
        const bool is_target = strcmp(old->items[i].name, name) == 0;
        copy.items[copy.count] = old->items[i];
        if (is_target)
            copy.items[copy.count].message = message;
        copy.count += !is_target || message != NULL;
        is_found = is_found || is_target;
    }
    if (!is_found && message != NULL)
        copy.items[copy.count++] = (struct atl_section){.name = name, .message = message};
    return copy;
}

void sdn_servers_read(struct sdn_servers *servers, enum sdn_server_file file, const char *bytes, size_t size,
                      struct atl_arena *arena)
{
    struct sdn_sections *sections = &servers->files[file];
    *sections = (struct sdn_sections){0};
    atl_digest(bytes, size, sections->digest);
    servers->is_unreadable[file] =
        atl_sections_decode(sdn_server_kinds[file].table, "type", "id", bytes, size, arena, &sections->items,
                            &sections->count, NULL) != ATL_OK;
    if (file == SDN_IPAMS && sdn_servers_find(servers, file, SDN_BUILT_IN_IPAM) == NULL)
        *sections = with_section(sections, SDN_BUILT_IN_IPAM,
                                 new_server(file, SDN_BUILT_IN_IPAM, "pve", arena), arena);
}

const struct atl_section *sdn_servers_find(const struct sdn_servers *servers, enum sdn_server_file file,
                                           const char *name)
{
    for (size_t i = 0; i < servers->files[file].count; i++)
        if (strcmp(servers->files[file].items[i].name, name) == 0)
            return &servers->files[file].items[i];
    return NULL;
}

bool sdn_servers_is_outside_ipam(const struct sdn_servers *servers, const char *name)
{
    const struct atl_section *section = sdn_servers_find(servers, SDN_IPAMS, name);
    const char *type = section != NULL ? ((const Atoll__Sdn__V1__Ipam *)section->message)->type : NULL;
    return section != NULL && (type == NULL || strcmp(type, "pve") != 0);
}

const char *sdn_server_secret_path(enum sdn_server_file file, const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "priv/sdn/%s-%s.%s", sdn_server_kinds[file].key, name,
                            sdn_server_kinds[file].secret);
}

const char *sdn_zone_ipam(const Atoll__Sdn__V1__Zone *zone)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = zone->settings;
    if (settings->ipam != NULL)
        return settings->ipam;
    return settings->dhcp != NULL || settings->dns != NULL || settings->reversedns != NULL ? SDN_BUILT_IN_IPAM
                                                                                           : NULL;
}

/* --- changes --- */

static bool is_same(const char *one, const char *other)
{
    return one != NULL && other != NULL && strcmp(one, other) == 0;
}

static void add_users(const struct sdn_server_change *change, const struct sdn_config *config,
                      struct atl_arena *arena, struct atl_buf *users)
{
    const char *const *settings = sdn_list_split(sdn_server_kinds[change->file].settings, arena);
    for (size_t i = 0; i < config->files[SDN_ZONES].count; i++) {
        const struct atl_section *zone = &config->files[SDN_ZONES].items[i];
        for (const char *const *setting = settings; *setting != NULL; setting++)
            if (is_same(change->name,
                        atl_message_text(sdn_file_kinds[SDN_ZONES].table, zone->message, *setting, arena)) &&
                !sdn_list_has(users->data, zone->name))
                atl_buf_printf(users, "%s%s", users->length > 0 ? ", " : "", zone->name);
    }
}

static enum atl_code check_unused(const struct sdn_server_change *change, struct atl_arena *arena,
                                  struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf users = {0};
    if (change->file == SDN_IPAMS && strcmp(change->name, SDN_BUILT_IN_IPAM) == 0)
        return atl_fail(err, ATL_E_INVALID, "ipam", "the built-in IPAM cannot be removed");
    for (size_t i = 0; i < ATL_COUNT(change->configs); i++)
        add_users(change, change->configs[i], arena, &users);
    if (users.length > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s '%s' is in use by zone %s",
                        sdn_server_kinds[change->file].word, change->name, users.data);
    return ATL_OK;
}

/* A new address needs the secret again, or the change could send the stored one to any host. */
static enum atl_code check_server(const struct sdn_server_change *change, const ProtobufCMessage *before,
                                  const ProtobufCMessage *after, struct atl_arena *arena,
                                  struct atl_error *err)
{
    const struct sdn_server_kind *kind = &sdn_server_kinds[change->file];
    const char *type = atl_message_text(kind->table, after, "type", arena);
    const char *url = atl_message_text(kind->table, after, "url", arena);
    const bool has_section = change->file == SDN_IPAMS && atl_message_given(kind->table, after, "section");
    if (is_same(type, "pve"))
        return url == NULL && change->secret == NULL && !has_section
                   ? ATL_OK
                   : atl_fail(err, ATL_E_INVALID, "type", "the type pve takes no url, token or section");
    if (url == NULL)
        return atl_fail(err, ATL_E_INVALID, "url", "the type %s needs url", type);
    if (has_section != is_same(type, "phpipam"))
        return atl_fail(err, ATL_E_INVALID, "section", "the type %s %s section", type,
                        has_section ? "takes no" : "needs");
    if (change->secret == NULL &&
        (before == NULL || !is_same(url, atl_message_text(kind->table, before, "url", arena))))
        return atl_fail(err, ATL_E_INVALID, kind->secret, "a new url needs %s too", kind->secret);
    return ATL_OK;
}

static enum atl_code make_server(struct sdn_server_change *change, const struct atl_section *old,
                                 struct atl_arena *arena, ProtobufCMessage **ret_message,
                                 struct atl_error *err)
{
    const struct sdn_server_kind *kind = &sdn_server_kinds[change->file];
    const struct sdn_edit *edit = &change->edit;
    const char *type = old != NULL ? atl_message_text(kind->table, old->message, "type", arena)
                                   : atl_message_text(edit->table, edit->request, "type", arena);
    if (type == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' has an unknown type; delete it", change->name);
    if (sdn_list_has(atl_message_text(edit->table, edit->request, "delete", arena), kind->secret))
        return atl_fail(err, ATL_E_INVALID, "delete", "%s cannot be deleted", kind->secret);
    ProtobufCMessage *message = new_server(change->file, change->name, type, arena);
    if (old != NULL)
        atl_message_merge(kind->table, message, old->message, arena);
    const char *given = atl_message_text(edit->table, edit->request, kind->secret, arena);
    change->secret = given != NULL && given[0] != '\0' ? given : NULL;
    ATL_TRY(sdn_edit_settings(edit, kind->table, message, arena, err));
    ATL_TRY(check_server(change, old != NULL ? old->message : NULL, message, arena, err));
    change->secret =
        atl_message_text(kind->table, message, kind->secret, arena); /* or that of an edited file */
    (void)atl_message_clear(kind->table, message, kind->secret);
    *ret_message = message;
    return ATL_OK;
}

enum atl_code sdn_servers_edit(const struct sdn_servers *servers, struct sdn_server_change *change,
                               struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct sdn_server_kind *kind = &sdn_server_kinds[change->file];
    const struct sdn_edit *edit = &change->edit;
    ProtobufCMessage *message = NULL;
    change->name = atl_message_text(edit->table, edit->request, kind->key, arena);
    const struct atl_section *old = sdn_servers_find(servers, change->file, change->name);
    if (servers->is_unreadable[change->file])
        return atl_fail(err, ATL_E_STATE, NULL, "%s is not a text file, or is too long", kind->path);
    if (old != NULL && edit->verb == SDN_CREATE)
        return atl_fail(err, ATL_E_EXISTS, kind->key, "%s '%s' already exists", kind->word, change->name);
    if (old == NULL && edit->verb != SDN_CREATE)
        return atl_fail(err, ATL_E_ABSENT, kind->key, "%s '%s' does not exist", kind->word, change->name);
    if (old == NULL && servers->files[change->file].count >= SERVERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s has at most %d entries", kind->path, SERVERS_MAX);
    ATL_TRY(atl_digest_check(servers->files[change->file].digest,
                             atl_message_text(edit->table, edit->request, "digest", arena), err));
    if (edit->verb == SDN_DELETE)
        ATL_TRY(check_unused(change, arena, err));
    else
        ATL_TRY(make_server(change, old, arena, &message, err));
    const struct sdn_sections after =
        with_section(&servers->files[change->file], change->name, message, arena);
    atl_sections_encode(kind->table, "type", "id", after.items, after.count, &text);
    change->text = atl_arena_strdup(arena, text.length > 0 ? text.data : "");
    return ATL_OK;
}
