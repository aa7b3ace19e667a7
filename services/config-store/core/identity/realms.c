/* The realms that users log in with. */
#include "core/identity/realms.h"

#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/sync_jobs.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/format.h"
#include "pure/formats/lines.h"
#include "pure/formats/stored_format.h"

#define DIRECTORY_SETTINGS                                                                                   \
    "server1 server2 port mode secure verify capath cert certkey sslversion base_dn user_attr bind_dn "      \
    "case-sensitive filter user_classes sync_attributes group_dn group_filter group_classes "                \
    "group_name_attr nested-groups disable-vanished sync-defaults-options unconfirmed"

static const struct realm_type {
    const char *name;
    const char *comment; /* only for the built-in realms, which are named after their type */
    const char *required;
    const char *allowed; /* of ServerSettings */
} types[] = {
    {"pam", "Linux PAM standard authentication", "", ""},
    {"pve", "Atoll authentication server", "", ""},
    {"ldap", NULL, "server1 base_dn user_attr", DIRECTORY_SETTINGS},
    {"ad", NULL, "server1 domain", DIRECTORY_SETTINGS " domain"},
    {"openid", NULL, "issuer-url client-id",
     "issuer-url client-id client-key username-claim scopes prompt acr-values audiences query-userinfo "
     "autocreate groups-claim groups-autocreate groups-overwrite capath"},
};

static const char *const default_attributes[][2] = {
    {"email", "mail"}, {"firstname", "givenName"}, {"lastname", "sn"}, {"comment", "description"}};

static const struct realm_type *find_type(const char *name)
{
    return ATL_FIND(types, ATL_COUNT(types), name, name);
}

static bool is_builtin_name(const char *name)
{
    const struct realm_type *type = find_type(name);
    return type != NULL && type->comment != NULL;
}

bool config_realm_is_builtin(const Atoll__Access__V1__Realm *realm)
{
    return is_builtin_name(realm->type);
}

bool config_realm_is_directory(const Atoll__Access__V1__Realm *realm)
{
    return strcmp(realm->type, "ldap") == 0 || strcmp(realm->type, "ad") == 0;
}

bool config_realm_is_openid(const Atoll__Access__V1__Realm *realm)
{
    return strcmp(realm->type, "openid") == 0;
}

bool config_realm_ignores_case(const Atoll__Access__V1__Realm *realm)
{
    return realm->settings->server->has_case_sensitive && !realm->settings->server->case_sensitive;
}

Atoll__Access__V1__Realm *config_realm_with_defaults(const Atoll__Access__V1__Realm *realm, uint32_t format,
                                                     struct atl_arena *arena)
{
    Atoll__Access__V1__Realm *copy = atl_arena_copy(arena, realm, sizeof *realm);
    copy->settings = atl_arena_copy(arena, realm->settings, sizeof *realm->settings);
    Atoll__Access__V1__ServerSettings *server =
        atl_arena_copy(arena, realm->settings->server, sizeof *realm->settings->server);
    copy->settings->server = server;

    const bool is_safe = format >= ATL_STORED_FORMAT_SAFE_REALMS;
    if (server->mode == NULL && server->has_secure)
        pb_access_server_settings_set_mode(server, server->secure ? "ldaps" : "ldap");
    if (server->mode == NULL)
        pb_access_server_settings_set_mode(server, is_safe ? "ldap+starttls" : "ldap");
    if (!server->has_verify)
        pb_access_server_settings_set_verify(server, is_safe);
    if (!server->has_disable_vanished)
        pb_access_server_settings_set_disable_vanished(server, is_safe);
    return copy;
}

/* --- reading --- */

static bool has_valid_header(const struct atl_section *section)
{
    const Atoll__Access__V1__Realm *realm = (const void *)section->message;
    const char *expected = NULL;
    if (find_type(realm->type) == NULL ||
        !atl_format_matches("pve-realm", realm->realm, strlen(realm->realm), &expected))
        return false;
    return (!is_builtin_name(realm->type) && !is_builtin_name(realm->realm)) ||
           strcmp(realm->type, realm->realm) == 0;
}

Atoll__Access__V1__Realm *config_realms_find(const struct atl_objects *realms, const char *name)
{
    struct atl_section *section = NULL;
    return atl_objects_require(realms, name, &section, NULL) == ATL_OK ? (void *)section->message : NULL;
}

Atoll__Access__V1__Realm *config_realms_at(const struct atl_objects *realms, size_t index)
{
    Atoll__Access__V1__Realm *realm = config_realms_find(realms, realms->items[index].name);
    return realm == (void *)realms->items[index].message ? realm : NULL;
}

static void add_builtin(struct atl_objects *realms, const struct realm_type *type)
{
    for (size_t i = 0; i < realms->count; i++) {
        Atoll__Access__V1__Realm *written = (void *)realms->items[i].message;
        if (strcasecmp(written->realm, type->name) == 0 && strcmp(written->type, type->name) == 0)
            realms->items[i].name = atl_text_lower(written->realm);
    }
    if (config_realms_find(realms, type->name) == NULL)
        (void)atl_objects_add(realms, type->name, type->name);
    const Atoll__Access__V1__Realm *realm = config_realms_find(realms, type->name);
    atl_assert(realm != NULL);
    Atoll__Access__V1__RealmSettings *settings = realm->settings;
    if (settings->comment == NULL)
        settings->comment = atl_arena_strdup(realms->arena, type->comment);
}

/* Looks for a line that asks for a second factor, however faulty it is or the header above it. */
static bool may_mean_factor(const char *text, size_t length, const Atoll__Access__V1__Realm *realm)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_lines lines;
    if (atl_lines_init(&lines, text, length, &arena, NULL) != ATL_OK)
        return memmem(text, length, "tfa", 3) != NULL;
    bool is_meant = true;
    for (char *line = atl_lines_next(&lines); line != NULL; line = atl_lines_next(&lines)) {
        char *key = NULL;
        char *value = NULL;
        (void)atl_text_cut_comment(line);
        (void)atl_text_pair(atl_text_trim(line), &key, &value);
        bool is_other = atl_message_field(&atl_msg_access_v1_Realm, atl_text_lower(key)) != NULL;
        bool is_factor = atl_text_resembles(key, "tfa") || (!is_other && atl_text_begins(value, "type="));
        if (is_factor && is_meant)
            return true;
        if (is_factor || is_other)
            continue;
        bool has_name = strcasecmp(value, realm->realm) == 0;
        if (has_name || find_type(key) != NULL)
            is_meant = has_name || (is_builtin_name(key) && strcmp(key, realm->type) == 0);
    }
    return false;
}

/* A faulty line must not turn the encryption or its check off. */
static void secure_faulty_lines(const struct atl_section *section, Atoll__Access__V1__ServerSettings *server)
{
    for (size_t i = 0; i < section->unknown_count; i++) {
        const char *key = section->unknown[i].key;
        if (server->mode == NULL && atl_text_resembles(key, "mode"))
            pb_access_server_settings_set_mode(server, "ldaps");
        if (!server->has_verify && atl_text_resembles(key, "verify"))
            pb_access_server_settings_set_verify(server, true);
    }
}

struct atl_objects config_realms_read(const char *text, size_t length, struct atl_arena *arena,
                                      struct atl_warnings *warnings)
{
    struct atl_objects realms = {.collection = &config_realms, .arena = arena, .warnings = warnings};
    (void)atl_objects_read(&realms, text, length, NULL);
    for (size_t i = 0; i < ATL_COUNT(types) && types[i].comment != NULL; i++)
        add_builtin(&realms, &types[i]);
    for (size_t i = 0; i < realms.count; i++) {
        Atoll__Access__V1__Realm *realm = config_realms_at(&realms, i);
        struct atl_error error;
        if (realm == NULL) {
            atl_warnings_add(warnings, realms.items[i].line, realms.items[i].name,
                             "the type is wrong, or the name is taken; the section is ignored");
            continue;
        }
        if (config_realm_check_complete(realm, &error) != ATL_OK)
            atl_warnings_add(warnings, realms.items[i].line, error.field, "%s", error.text);
        if (config_realm_is_directory(realm))
            secure_faulty_lines(&realms.items[i], realm->settings->server);
        if (realm->settings->tfa == NULL && may_mean_factor(text, length, realm))
            realm->settings->tfa = atl_arena_strdup(arena, "type=oath");
    }
    return realms;
}

void config_realms_check(const char *text, size_t length, struct atl_warnings *warnings)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    (void)config_realms_read(text, length, &arena, warnings);
}

/* --- checks --- */

/* Moves to the next pair of sync_attributes. Returns false after the last. */
static bool next_attribute(char **at, char **ret_property, char **ret_attribute)
{
    char *pair = *at != NULL ? atl_text_item(at, ",") : NULL;
    if (pair != NULL)
        (void)atl_text_pair(pair, ret_property, ret_attribute);
    return pair != NULL;
}

static const char *default_attribute(const char *property)
{
    for (size_t i = 0; i < ATL_COUNT(default_attributes); i++)
        if (strcmp(default_attributes[i][0], property) == 0)
            return default_attributes[i][1];
    return NULL;
}

const char *config_realm_attribute(const Atoll__Access__V1__Realm *realm, const char *property,
                                   struct atl_arena *arena)
{
    const char *setting = realm->settings->server->sync_attributes;
    char *at = atl_arena_copy_text(arena, setting);
    char *name = NULL;
    char *attribute = NULL;
    while (next_attribute(&at, &name, &attribute))
        if (strcmp(name, property) == 0)
            return attribute;
    return default_attribute(property);
}

static enum atl_code check_attributes(const char *setting, struct atl_arena *arena, struct atl_error *err)
{
    char *at = atl_arena_copy_text(arena, setting);
    char *name = NULL;
    char *attribute = NULL;
    const char *expected = NULL;
    while (next_attribute(&at, &name, &attribute))
        if (default_attribute(name) == NULL ||
            !atl_format_matches("ldap-simple-attr", attribute, strlen(attribute), &expected))
            return atl_fail(err, ATL_E_INVALID, "sync_attributes",
                            "'%s=%s' is not email, firstname, lastname or comment with the name of an "
                            "attribute",
                            name, attribute);
    return ATL_OK;
}

static const struct realm_type *type_of(const Atoll__Access__V1__Realm *realm)
{
    const struct realm_type *type = find_type(realm->type);
    atl_assert(type != NULL); /* the reader leaves out the other sections */
    return type;
}

enum atl_code config_realm_check_complete(const Atoll__Access__V1__Realm *realm, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const Atoll__Access__V1__ServerSettings *server = realm->settings->server;
    const struct atl_list required = atl_list_from_text(type_of(realm)->required, &arena);
    for (size_t i = 0; i < required.count; i++)
        if (!atl_message_given(&atl_msg_access_v1_ServerSettings, &server->base, required.items[i]))
            return atl_fail(err, ATL_E_INVALID, required.items[i],
                            ATL_CODED("realm-needs", "is required for a realm of type %s"), realm->type);
    if ((server->cert == NULL) != (server->certkey == NULL))
        return atl_fail(err, ATL_E_INVALID, "certkey", "give both cert and certkey, or neither");
    return ATL_OK;
}

static enum atl_code check_request(const Atoll__Access__V1__Realm *realm, const struct atl_message *table,
                                   const ProtobufCMessage *request, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct atl_message *server = &atl_msg_access_v1_ServerSettings;
    const struct atl_list allowed = atl_list_from_text(type_of(realm)->allowed, &arena);
    for (size_t i = 0; i < server->count; i++) {
        const char *name = server->fields[i].name;
        if (atl_message_given(table, request, name) && !atl_list_has(&allowed, name))
            return atl_fail(err, ATL_E_INVALID, name,
                            ATL_CODED("realm-lacks", "does not apply to a realm of type %s"), realm->type);
    }
    if (atl_message_given(table, request, "password") && !config_realm_is_directory(realm))
        return atl_fail(err, ATL_E_INVALID, "password",
                        ATL_CODED("realm-lacks", "does not apply to a realm of type %s"), realm->type);
    const char *factor = atl_message_text(table, request, "tfa", &arena);
    if (factor != NULL && strstr(factor, "type=yubico") != NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "tfa",
                        "Yubico OTP is not implemented; use type=oath, which also accepts security keys");
    return check_attributes(atl_message_text(table, request, "sync_attributes", &arena), &arena, err);
}

/* --- changes --- */

/* Moves the client key out of the settings. It is the secret of an OpenID realm, which has no password. */
static void take_client_key(struct atl_change *change)
{
    Atoll__Access__V1__Realm *realm = change->after;
    const char *key = ATL_STEAL(realm->settings->server->client_key);
    if (key != NULL && !atl_message_given(change->table, change->input, "password")) {
        change->secret = key;
    } else if (config_realm_is_openid(realm) && change->verb == ATL_PUT) {
        const bool is_removed = atl_message_given(change->table, change->input, "client-key") ||
                                atl_message_lists(change->table, change->input, "client-key");
        change->secret = is_removed ? "" : NULL;
    }
}

static enum atl_code check_realm(struct atl_objects *realms, struct atl_change *change, struct atl_error *err)
{
    const Atoll__Access__V1__Realm *realm = change->after;
    if (change->verb == ATL_POST && config_realm_is_builtin(realm))
        return atl_fail(err, ATL_E_INVALID, "type", "only the built-in realm has the type %s", realm->type);
    if (change->verb == ATL_POST && realms->count > CONFIG_REALMS_MAX)
        return atl_fail(err, ATL_E_INVALID, "realm", "a cluster has at most %d realms", CONFIG_REALMS_MAX);
    ATL_TRY(check_request(realm, change->table, change->input, err));
    ATL_TRY(config_realm_check_complete(realm, err));

    take_client_key(change);
    for (size_t i = 0; i < realms->count && realm->settings->default_; i++)
        if (realms->items[i].message != &realm->base)
            (void)atl_message_clear(config_realms.table, realms->items[i].message, "default");
    return ATL_OK;
}

const struct atl_collection config_realms = {
    .path = CONFIG_DOMAINS,
    .table = &atl_msg_access_v1_Realm,
    .noun = "domain",
    .id_field = "realm",
    .drops_empty = true,
    .refuses_line_breaks = true,
    .secret = {.parameter = "password", .path = config_realm_secret_path, .ends_line = true},
    .is_usable = has_valid_header,
    .check = check_realm};

char *config_realm_secret_path(const char *name, struct atl_arena *arena)
{
    return atl_arena_format(arena, "priv/realm/%s.pw", name);
}

char *config_realm_factor_type(const char *setting, struct atl_arena *arena)
{
    if (setting == NULL)
        return NULL;
    return atl_arena_strdup(arena, strstr(setting, "yubico") != NULL ? "yubico" : "oath");
}
