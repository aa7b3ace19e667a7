/* Converts the second factors of Proxmox VE: priv/tfa.cfg as JSON or as lines, and the keys in user.cfg. */
#include <liboath/oath.h>

#include "atoll/access/v1/factors.msg.h"
#include "core/identity/encoding.h"
#include "core/identity/factors.h"
#include "core/identity/totp.h"
#include "core/pve/planner.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/json_read.h"
#include "pure/formats/lines.h"
#include "pure/formats/url.h"

static bool is_totp_uri(const char *uri)
{
    struct atl_error error = {0};
    uint64_t step = 0;
    return config_totp_check(uri, "", 0, &step, &error) == ATL_OK || strcmp(error.field, "totp") != 0;
}

/* Returns a new factor with the description, date and state of `item`, which may be NULL. */
static Atoll__Access__V1__StoredFactor *new_factor(const char *type, json_object *item, size_t index,
                                                   struct atl_arena *arena)
{
    auto factor = pb_access_stored_factor_new(arena);
    factor->info = pb_access_factor_new(arena);
    factor->info->id = strcmp(type, "recovery") == 0
                           ? atl_arena_strdup(arena, type)
                           : atl_arena_format(arena, "%s-imported-%zu", type, index + 1);
    pb_access_factor_copy_type(factor->info, arena, type);
    pb_access_factor_copy_description(factor->info, arena, atl_json_text(item, "description"));
    pb_access_factor_set_created(factor->info, atl_json_number(item, "created"));
    pb_access_factor_set_enable(factor->info,
                                atl_json_get(item, "enable") == NULL || atl_json_number(item, "enable") != 0);
    return factor;
}

/* --- old keys --- */

/*
 * Returns the secret of an old TOTP key in base32, or "". A key is 16 characters of base32 or 40 hexadecimal
 * digits. After "v2-" or "v2-0x", it may have any length.
 */
static const char *read_old_secret(const char *key, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_FREE_AT_EXIT char *text = NULL;
    const char *hex = atl_text_after(key, "v2-0x");
    if (hex == NULL && atl_text_after(key, "v2-") != NULL)
        return atl_text_after(key, "v2-");
    if (hex == NULL && strlen(key) != 40)
        return strlen(key) == 16 ? key : "";

    for (hex = hex ?: key; atl_hex_value(hex[0]) >= 0 && atl_hex_value(hex[1]) >= 0; hex += 2)
        atl_buf_char(&bytes, (char)(atl_hex_value(hex[0]) * 16 + atl_hex_value(hex[1])));
    if (*hex != '\0' || bytes.length == 0 ||
        oath_base32_encode(bytes.data, bytes.length, &text, NULL) != OATH_OK)
        return "";
    return atl_arena_strdup(arena, text);
}

void importer_add_old_keys(struct importer_import *import, Atoll__Access__V1__StoredFactors *factors,
                           const char *keys, const char *options)
{
    struct atl_arena *arena = import->arena;
    const struct atl_list list = atl_list_from_text(keys, arena);
    const char *digits = config_property_get(options, "digits", arena);
    const char *step = config_property_get(options, "step", arena);
    for (size_t i = 0; i < list.count; i++) {
        Atoll__Access__V1__StoredFactor *factor = new_factor("totp", NULL, factors->n_factor, arena);
        factor->totp = atl_arena_format(arena, "otpauth://totp/imported?secret=%s&digits=%s&period=%s",
                                        atl_url_escape(read_old_secret(list.items[i], arena), arena),
                                        digits ?: "6", step ?: "30");
        if (is_totp_uri(factor->totp) && config_factors_add(factors, factor, arena, NULL) == ATL_E_INVALID)
            return;
    }
}

static Atoll__Access__V1__StoredFactors *factors_of(struct atl_map *users, const char *user,
                                                    struct atl_arena *arena)
{
    if (atl_map_get(users, user) == NULL)
        atl_map_put(users, atl_arena_strdup(arena, user), pb_access_stored_factors_new(arena), arena);
    return atl_map_get(users, user);
}

/* Reads a line USER:TYPE:JSON, with the JSON in base64. Proxmox VE used this format until version 7.0. */
static bool read_old_line(struct importer_import *import, char *line, struct atl_map *users)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    Atoll__Access__V1__StoredFactors *factors = factors_of(users, strsep(&line, ":"), import->arena);
    if (!atl_text_is(strsep(&line, ":"), "oath") || !atl_base64_decode(line, &text) || text.length == 0)
        return false;

    ATL_JSON_AT_EXIT json_object *data = atl_json_parse(text.data, text.length);
    const int64_t digits = atl_json_number(atl_json_get(data, "config"), "digits");
    const int64_t step = atl_json_number(atl_json_get(data, "config"), "step");
    importer_add_old_keys(import, factors, atl_json_text(data, "keys"),
                          atl_arena_format(import->arena, "digits=%" PRId64 ",step=%" PRId64,
                                           digits != 0 ? digits : 6, step != 0 ? step : 30));
    return factors->n_factor > 0;
}

/* --- JSON --- */

/* Appends the bytes of a member, which is a list of numbers or a text in base64url. */
static void add_bytes(json_object *object, const char *key, struct atl_buf *out, struct atl_arena *arena)
{
    const struct atl_bytes bytes = config_base64url_decode(atl_json_text(object, key), arena);
    if (bytes.size > 0)
        atl_buf_add(out, bytes.data, bytes.size);
    for (size_t i = 0; atl_json_item(object, key, i) != NULL; i++)
        atl_buf_char(out, (char)json_object_get_int(atl_json_item(object, key, i)));
}

static bool read_security_key(json_object *entry, Atoll__Access__V1__StoredFactor *factor,
                              struct atl_arena *arena)
{
    static const struct {
        const char *type;
        const char *form;
        const char *parts[2];
        size_t size;
        int32_t algorithm;
    } kinds[] = {{"ES256", "EC_EC2", {"x", "y"}, 64, -7},
                 {"EDDSA", "EC_OKP", {"x", ""}, 32, -8},
                 {"RS256", "RSA", {"n", "e"}, 259, -257}};
    json_object *credential = atl_json_get(entry, "cred");
    ATL_BUF_AT_EXIT struct atl_buf id = {0};
    ATL_BUF_AT_EXIT struct atl_buf key = {0};
    size_t i = 0;
    while (i < ATL_COUNT(kinds) && strcmp(kinds[i].type, atl_json_text(credential, "type_")) != 0)
        i++;
    if (i == ATL_COUNT(kinds))
        return false;

    add_bytes(entry, "cred_id", &id, arena);
    for (size_t k = 0; k < ATL_COUNT(kinds[i].parts); k++)
        add_bytes(atl_json_get(atl_json_get(credential, "key"), kinds[i].form), kinds[i].parts[k], &key,
                  arena);
    if (id.length == 0 || key.length != kinds[i].size)
        return false;

    factor->credential = config_base64url(id.data, id.length, arena);
    factor->public_key = config_base64url(key.data, key.length, arena);
    pb_access_stored_factor_set_algorithm(factor, kinds[i].algorithm);
    pb_access_stored_factor_set_counter(factor, (uint32_t)atl_json_number(entry, "counter"));
    return true;
}

/* Reads the hashes of the recovery keys. It skips the used ones, which are null. */
static bool read_recovery_keys(json_object *item, Atoll__Access__V1__StoredFactor *factor,
                               struct atl_arena *arena)
{
    constexpr int KEYS_MAX = 64;
    constexpr int SECRET_BYTES_MAX = 256;
    json_object *hashes = atl_json_get(item, "entries");
    const char *secret = atl_json_text(item, "secret");
    if (secret[0] == '\0' || strlen(secret) > SECRET_BYTES_MAX || atl_json_length(hashes) > KEYS_MAX)
        return false;

    for (size_t i = 0; i < atl_json_length(hashes); i++)
        if (json_object_is_type(atl_json_at(hashes, i), json_type_string))
            pb_access_stored_factor_add_recovery(
                factor, arena, NULL,
                atl_arena_format(arena, CONFIG_RECOVERY_HMAC "%s:%s", secret,
                                 json_object_get_string(atl_json_at(hashes, i))));
    return true;
}

/* Adds one factor from the JSON. Returns why it is left out, or NULL. */
static const char *read_factor(const char *type, json_object *item, Atoll__Access__V1__StoredFactors *factors,
                               struct atl_arena *arena)
{
    Atoll__Access__V1__StoredFactor *factor = new_factor(type, item, factors->n_factor, arena);
    json_object *entry = atl_json_get(item, "entry");
    struct atl_error error = {0};
    bool is_read = false;
    if (strcmp(type, "totp") == 0) {
        factor->totp = atl_arena_strdup(arena, json_object_is_type(entry, json_type_string)
                                                   ? json_object_get_string(entry)
                                                   : atl_json_text(entry, "totp"));
        is_read = is_totp_uri(factor->totp);
    } else if (strcmp(type, "webauthn") == 0) {
        is_read = read_security_key(entry, factor, arena);
    } else if (strcmp(type, "recovery") == 0) {
        is_read = read_recovery_keys(item, factor, arena);
    } else {
        return "Atoll does not implement this type";
    }
    if (!is_read)
        return "its form is unknown";
    return config_factors_add(factors, factor, arena, &error) == ATL_OK ? NULL
                                                                        : atl_arena_strdup(arena, error.text);
}

static void read_user(struct importer_import *import, const char *user, json_object *data,
                      struct atl_map *users)
{
    json_object_object_foreach(data, type, list)
    {
        const bool is_single = json_object_is_type(list, json_type_object);
        for (size_t i = 0; i < (is_single ? 1 : atl_json_length(list)); i++) {
            const char *fault = read_factor(type, is_single ? list : atl_json_at(list, i),
                                            factors_of(users, user, import->arena), import->arena);
            if (fault != NULL)
                importer_note(import, IMPORTER_WARNING, 0, "a factor '%s' of user '%s' is left out: %s", type,
                              user, fault);
        }
    }

    Atoll__Access__V1__StoredFactors *factors = atl_map_get(users, user);
    if (factors != NULL && atl_json_number(data, "totp-locked") != 0)
        pb_access_stored_factors_set_totp_failures(factors, CONFIG_TOTP_FAILURES_MAX);
    if (factors != NULL && config_factors_usable(factors, "webauthn"))
        importer_note(import, IMPORTER_WARNING, 0,
                      "the security keys of user '%s' work only under the DNS name in the option webauthn",
                      user);
}

static void read_json(struct importer_import *import, const char *text, struct atl_map *users)
{
    ATL_JSON_AT_EXIT json_object *top = atl_json_parse(text, strlen(text));
    json_object *list = atl_json_member(top, "users", json_type_object);
    if (top == NULL) /* its users would otherwise lose their protection */
        importer_note(import, IMPORTER_ERROR, 0, "the file is not valid JSON");
    if (list == NULL)
        return;

    json_object_object_foreach(list, user, data)
    {
        if (json_object_is_type(data, json_type_object))
            read_user(import, user, data, users);
        else
            (void)factors_of(users, user, import->arena);
    }
}

struct atl_map importer_read_factors(struct importer_import *import)
{
    struct atl_map users = {0};
    char *rest = importer_text(import, importer_take(import, "priv/tfa.cfg"));
    if (rest[strspn(rest, " \t\n")] == '{') {
        read_json(import, rest, &users);
        return users;
    }

    for (uint32_t number = 1; rest != NULL; number++) {
        char *line = atl_text_trim(strsep(&rest, "\n"));
        if (line[0] != '\0' && line[0] != '#' && !read_old_line(import, line, &users))
            importer_note(import, IMPORTER_WARNING, number, "the factor is left out: it is not a TOTP key");
    }
    return users;
}
