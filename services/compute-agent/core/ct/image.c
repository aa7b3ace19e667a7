/* Reads the metadata of an OCI or Docker image archive. */
#include "core/ct/image.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/env.h"
#include "core/ct/process.h"
#include "core/ct/stat.h"
#include "core/ct/user.h"
#include "core/ct/volume.h"
#include "pure/base/nul_list.h"
#include "pure/base/text.h"
#include "pure/formats/command.h"
#include "pure/formats/json_read.h"
#include "pure/formats/utf8.h"

constexpr int INDEX_DEPTH_MAX = 4;
constexpr int SHA256_DIGITS = 64;
constexpr int SIGRTMIN_LINUX = 34;
constexpr int SETTINGS_MAX = 32768;
constexpr int VOLUMES_MAX = 16;
constexpr uint32_t MOUNT_POINTS = 256;

static const char field[] = "ostemplate";
static const char hex_digits[] = "0123456789abcdef";

static void release_json(json_object **object)
{
    (void)json_object_put(*object);
}

#define JSON_AT_EXIT ATL_CLEANUP(release_json)

static json_object *parse_json(const char *text)
{
    return text != NULL ? json_tokener_parse(text) : NULL;
}

static json_object *get_member(const json_object *object, const char *key)
{
    json_object *value = NULL;
    return json_object_object_get_ex(object, key, &value) ? value : NULL;
}

/* Returns "" for anything but a string. */
static const char *as_text(json_object *value)
{
    return json_object_is_type(value, json_type_string) ? json_object_get_string(value) : "";
}

bool compute_ct_image_is_member(const char *name)
{
    static const char *const names[] = {"oci-layout", "index.json", "manifest.json", "repositories"};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return atl_text_begins(name, "blobs/sha") || strspn(name, hex_digits) == SHA256_DIGITS;
}

/* --- manifests --- */

struct search {
    const char *arch; /* as images name it */
    compute_ct_image_read_fn *read_member;
    void *user;
    struct atl_arena *arena;
    struct compute_ct_image image;
    struct atl_error *err;
};

/* Converts a descriptor to the name of its member: "sha256:HEX" is blobs/sha256/HEX. */
static const char *blob_name(const json_object *descriptor, struct atl_arena *arena)
{
    char *name = atl_arena_format(arena, "blobs/%s", as_text(get_member(descriptor, "digest")));
    char *colon = strchr(name, ':');
    if (colon != NULL)
        *colon = '/';
    return name;
}

/* Returns the digest after which a member is named, or NULL. */
static const char *digest_of_member(const char *name, struct atl_arena *arena)
{
    const char *hex = atl_path_name(name);
    return strspn(hex, hex_digits) == SHA256_DIGITS ? atl_arena_format(arena, "sha256:%.64s", hex) : NULL;
}

static bool fits_platform(const struct search *search, const json_object *platform)
{
    return strcmp(as_text(get_member(platform, "os")), "linux") == 0 &&
           strcmp(as_text(get_member(platform, "architecture")), search->arch) == 0;
}

static enum atl_code set_image(struct search *search, const char *config_name, const json_object *layers)
{
    struct compute_ct_image *image = &search->image;
    image->config = search->read_member(config_name, search->user);
    image->layer_count = atl_json_length(layers);
    JSON_AT_EXIT json_object *config = parse_json(image->config);
    if (config == NULL || image->layer_count == 0 || image->layer_count > COMPUTE_CT_IMAGE_LAYERS_MAX)
        return atl_fail(search->err, ATL_E_INVALID, field,
                        "the image needs a configuration and 1 to %d layers", COMPUTE_CT_IMAGE_LAYERS_MAX);
    if (!fits_platform(search, config))
        return atl_fail(search->err, ATL_E_INVALID, field, "the image is for %.20s/%.20s, not for linux/%s",
                        as_text(get_member(config, "os")), as_text(get_member(config, "architecture")),
                        search->arch);
    image->layers = atl_arena_array(search->arena, const char *, image->layer_count);
    image->diff_ids = atl_arena_array(search->arena, const char *, image->layer_count);
    const json_object *diff_ids = get_member(get_member(config, "rootfs"), "diff_ids");
    for (size_t i = 0; i < image->layer_count; i++) {
        image->diff_ids[i] =
            i < atl_json_length(diff_ids)
                ? atl_arena_strdup(search->arena, as_text(json_object_array_get_idx(diff_ids, i)))
                : "";
        json_object *layer = json_object_array_get_idx(layers, i);
        image->layers[i] = json_object_is_type(layer, json_type_string)
                               ? atl_arena_strdup(search->arena, as_text(layer))
                               : blob_name(layer, search->arena);
    }
    return ATL_OK;
}

/* Returns the member name of the only manifest of an index that may fit, or NULL with an error. */
static const char *choose_manifest(struct search *search, const json_object *manifests)
{
    const char *chosen = NULL;
    for (size_t i = 0; i < atl_json_length(manifests); i++) {
        const json_object *entry = json_object_array_get_idx(manifests, i);
        const json_object *platform = get_member(entry, "platform");
        const char *name = blob_name(entry, search->arena);
        if (platform != NULL && !fits_platform(search, platform))
            continue;
        if (chosen != NULL && platform == NULL && strcmp(chosen, name) != 0) {
            (void)atl_fail(search->err, ATL_E_INVALID, field,
                           "the archive holds several images; export only one");
            return NULL;
        }
        chosen = chosen ?: name;
        const char *reference =
            as_text(get_member(get_member(entry, "annotations"), "org.opencontainers.image.ref.name"));
        if (strpbrk(reference, ":/") != NULL) /* some programs write only the tag there */
            search->image.reference = atl_arena_strdup(search->arena, reference);
    }
    if (chosen == NULL)
        (void)atl_fail(search->err, ATL_E_INVALID, field, "the archive has no image for linux/%s",
                       search->arch);
    return chosen;
}

static enum atl_code find_in_layout(struct search *search)
{
    const char *name = "index.json";
    for (int depth = 0; depth < INDEX_DEPTH_MAX; depth++) {
        JSON_AT_EXIT json_object *object = parse_json(search->read_member(name, search->user));
        if (object == NULL)
            return atl_fail(search->err, ATL_E_INVALID, field, "'%.100s' of the image is missing or damaged",
                            name);
        search->image.digest = digest_of_member(name, search->arena);
        if (get_member(object, "layers") != NULL)
            return set_image(search, blob_name(get_member(object, "config"), search->arena),
                             get_member(object, "layers"));
        name = choose_manifest(search, get_member(object, "manifests"));
        if (name == NULL)
            return ATL_E_INVALID;
    }
    return atl_fail(search->err, ATL_E_INVALID, field, "the indexes of the image are nested too deeply");
}

static enum atl_code find_in_docker_archive(struct search *search)
{
    JSON_AT_EXIT json_object *list = parse_json(search->read_member("manifest.json", search->user));
    if (atl_json_length(list) != 1)
        return atl_fail(search->err, ATL_E_INVALID, field, "the archive must hold one image, but lists %zu",
                        atl_json_length(list));
    const json_object *entry = json_object_array_get_idx(list, 0);
    search->image.digest = digest_of_member(as_text(get_member(entry, "Config")), search->arena);
    return set_image(search, as_text(get_member(entry, "Config")), get_member(entry, "Layers"));
}

enum atl_code compute_ct_image_find(const char *arch, compute_ct_image_read_fn *read_member, void *user,
                                    struct atl_arena *arena, struct compute_ct_image *ret_image,
                                    struct atl_error *err)
{
    struct search search = {
        .arch = arch, .read_member = read_member, .user = user, .arena = arena, .err = err};
    if (strcmp(arch, "i386") == 0)
        search.arch = "386";
    if (strcmp(arch, "armhf") == 0)
        search.arch = "arm";
    if (read_member("oci-layout", user) != NULL)
        ATL_TRY(find_in_layout(&search));
    else
        ATL_TRY(find_in_docker_archive(&search));
    *ret_image = search.image;
    return ATL_OK;
}

/* --- the report --- */

/* Data in these folders never lasts. */
static bool can_be_volume(const char *path)
{
    static const char *const others[] = {"/dev", "/proc", "/sys"};
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        if (compute_ct_path_covers(others[i], path))
            return false;
    return strcmp(path, "/") != 0;
}

static json_object *prepare_volumes(json_object *given, compute_ct_image_folder_fn *make_folder,
                                    struct atl_arena *arena)
{
    json_object *paths = json_object_new_array();
    if (!json_object_is_type(given, json_type_object))
        return paths;
    for (struct lh_entry *entry = lh_table_head(json_object_get_object(given)); entry != NULL;
         entry = lh_entry_next(entry)) {
        const char *path = make_folder(lh_entry_k(entry), arena);
        if (path != NULL && can_be_volume(path))
            (void)json_object_array_add(paths, json_object_new_string(path));
    }
    return paths;
}

const char *compute_ct_image_settings(const struct compute_ct_image *image, const char *passwd,
                                      const char *group, compute_ct_image_folder_fn *make_folder,
                                      struct atl_arena *arena, struct atl_error *err)
{
    static const char *const keys[] = {"Entrypoint", "Cmd",  "Env",        "WorkingDir",
                                       "StopSignal", "User", "Healthcheck"};
    JSON_AT_EXIT json_object *whole = parse_json(image->config);
    JSON_AT_EXIT json_object *settings = json_object_new_object();
    const json_object *given = get_member(whole, "config");
    const char *user = as_text(get_member(given, "User"));
    if (!compute_ct_user_resolve(user, passwd, group, &(struct compute_ct_user){0}, arena)) {
        (void)atl_fail(err, ATL_E_INVALID, field, "the image does not define its user '%.100s'", user);
        return NULL;
    }
    (void)make_folder(as_text(get_member(given, "WorkingDir")), arena); /* a start reports a failure */
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        (void)json_object_object_add(settings, keys[i], json_object_get(get_member(given, keys[i])));
    (void)json_object_object_add(settings, "Volumes",
                                 prepare_volumes(get_member(given, "Volumes"), make_folder, arena));
    (void)json_object_object_add(settings, "Reference", json_object_new_string(image->reference ?: ""));
    (void)json_object_object_add(settings, "Digest", json_object_new_string(image->digest ?: ""));
    const char *text = json_object_to_json_string_ext(settings, JSON_C_TO_STRING_PLAIN);
    if (strlen(text) <= SETTINGS_MAX)
        return atl_arena_strdup(arena, text);
    (void)atl_fail(err, ATL_E_INVALID, field, "the settings of the image exceed %d bytes", SETTINGS_MAX);
    return NULL;
}

/* --- the container's settings --- */

static bool is_one_line(const char *text)
{
    for (const char *at = text; *at != '\0'; at++)
        if (((unsigned char)*at < 0x20 && *at != '\t') || *at == 0x7f)
            return false;
    return atl_utf8_valid(text, strlen(text));
}

static const char *join_words(const json_object *words, size_t first, struct atl_buf *command)
{
    for (size_t i = first; i < atl_json_length(words); i++)
        atl_command_add(command, as_text(json_object_array_get_idx(words, i)));
    return command->data ?: "";
}

/* A variable that the setting cannot hold is no obstacle if the user has replaced it. */
static enum atl_code join_variables(const json_object *entries, const char *own, struct atl_buf *env,
                                    struct atl_error *err)
{
    for (size_t i = 0; i < atl_json_length(entries); i++) {
        const char *entry = as_text(json_object_array_get_idx(entries, i));
        const size_t name = strcspn(entry, "=");
        if (name == 0 || entry[name] == '\0')
            continue;
        const bool has_plain_name =
            strspn(entry, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-") == name;
        if (has_plain_name && is_one_line(entry) && entry[atl_nul_list_entry_length(entry)] == '\0')
            atl_buf_printf(env, "%s%s", env->length > 0 ? "\\0" : "", entry);
        else if (has_plain_name && !compute_ct_env_has(own, entry))
            return atl_fail(err, ATL_E_INVALID, "env",
                            "the image's variable %.*s has control characters; set it in env",
                            (int)(name < 60 ? name : 60), entry);
    }
    return ATL_OK;
}

static void add_property(struct atl_buf *text, const char *key, const char *value)
{
    if (*value != '\0')
        atl_buf_printf(text, "%s%s=", text->length > 0 ? "," : "", key);
    for (; *value != '\0'; value++)
        if (*value == ',')
            atl_buf_text(text, "%2C");
        else
            atl_buf_char(text, *value);
}

static const char *describe_health(json_object *check, struct atl_buf *text)
{
    static const char *const times[][2] = {
        {"Interval", "interval"}, {"Timeout", "timeout"}, {"StartPeriod", "start-period"}};
    constexpr int64_t NS = 1'000'000'000;
    ATL_BUF_AT_EXIT struct atl_buf command = {0};
    const json_object *test = get_member(check, "Test");
    if (atl_json_length(test) < 2)
        return "";
    if (strcmp(as_text(json_object_array_get_idx(test, 0)), "CMD-SHELL") == 0)
        atl_buf_text(&command, "/bin/sh -c");
    add_property(text, "command", join_words(test, 1, &command));
    add_property(text, "shell", "0");
    for (size_t i = 0; i < ATL_COUNT(times); i++) {
        const int64_t ns = atl_json_number(check, times[i][0]);
        if (ns > 0)
            atl_buf_printf(text, ",%s=%" PRId64, times[i][1], ns < 86400 * NS ? (ns + NS - 1) / NS : 86400);
    }
    const int64_t retries = atl_json_number(check, "Retries");
    if (retries > 0)
        atl_buf_printf(text, ",retries=%" PRId64, retries < 1000 ? retries : 1000);
    return text->data;
}

static const char *describe_origin(const json_object *settings, const char *archive, struct atl_buf *text)
{
    const char *reference = as_text(get_member(settings, "Reference"));
    add_property(text, "image", reference[0] != '\0' ? reference : archive);
    add_property(text, "digest", as_text(get_member(settings, "Digest")));
    add_property(text, "user", as_text(get_member(settings, "User")));
    add_property(text, "stop-signal", as_text(get_member(settings, "StopSignal")));
    return text->data ?: "";
}

/* The codec checks the value, because it comes from the image. An empty one removes the setting. */
static enum atl_code record_setting(Atoll__Lxc__V1__Config *config, struct atl_param param,
                                    struct atl_arena *arena, struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    ProtobufCMessage *one = NULL;
    (void)atl_message_clear(&atl_msg_lxc_v1_Config, &config->base, param.name); /* may be unset */
    if (param.value[0] == '\0')
        return ATL_OK;
    if (!is_one_line(param.value) ||
        atl_params_decode(&atl_msg_lxc_v1_Config, &param, 1, arena, &one, errors) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, field, "the image's value for %s is invalid: %s", param.name,
                        errors->count > 0 ? errors->items[0].text : "it has control characters");
    atl_message_merge(&atl_msg_lxc_v1_Config, &config->base, one, arena);
    return ATL_OK;
}

enum atl_code compute_ct_image_apply(Atoll__Lxc__V1__Config *config, const char *settings,
                                     const char *archive, struct atl_arena *arena, struct atl_error *err)
{
    JSON_AT_EXIT json_object *object = parse_json(settings);
    ATL_BUF_AT_EXIT struct atl_buf origin = {0};
    ATL_BUF_AT_EXIT struct atl_buf entrypoint = {0};
    ATL_BUF_AT_EXIT struct atl_buf command = {0};
    ATL_BUF_AT_EXIT struct atl_buf env = {0};
    ATL_BUF_AT_EXIT struct atl_buf health = {0};
    const char *stop_signal = as_text(get_member(object, "StopSignal"));
    const char *folder = as_text(get_member(object, "WorkingDir"));
    if (stop_signal[0] != '\0' && compute_ct_signal(stop_signal, SIGRTMIN_LINUX) == 0)
        return atl_fail(err, ATL_E_INVALID, field, "the image has an invalid stop signal");
    ATL_TRY(join_variables(get_member(object, "Env"), config->env, &env, err));
    const struct atl_param params[] = {
        {"oci", describe_origin(object, archive, &origin)},
        {"oci-entrypoint", join_words(get_member(object, "Entrypoint"), 0, &entrypoint)},
        {"oci-command", join_words(get_member(object, "Cmd"), 0, &command)},
        {"oci-env", env.data ?: ""},
        {"oci-workdir",
         folder[0] == '/' || folder[0] == '\0' ? folder : atl_arena_format(arena, "/%s", folder)},
        {"oci-healthcheck", describe_health(get_member(object, "Healthcheck"), &health)}};
    for (size_t i = 0; i < ATL_COUNT(params); i++)
        ATL_TRY(record_setting(config, params[i], arena, err));
    for (size_t i = 0; compute_ct_is_application(config) && i < config->n_net; i++) {
        Atoll__Lxc__V1__Net *net = config->net[i]->value;
        if (net != NULL && !net->has_host_managed) /* no init system sets its addresses */
            pb_lxc_net_set_host_managed(net, true);
    }
    return ATL_OK;
}

/* --- the image's volumes --- */

static bool is_on_mount_point(const Atoll__Lxc__V1__Config *config, const char *path, struct atl_arena *arena)
{
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp != NULL && mp->mp != NULL && compute_ct_path_covers(compute_ct_path_tidy(mp->mp, arena), path))
            return true;
    }
    return false;
}

static uint32_t find_free_index(const Atoll__Lxc__V1__Config *config, const Atoll__Lxc__V1__Config *pending,
                                struct atl_arena *arena)
{
    uint32_t index = 0;
    for (; index < MOUNT_POINTS; index++) {
        const char *name = atl_arena_format(arena, "mp%" PRIu32, index);
        if (!atl_message_given(&atl_msg_lxc_v1_Config, &config->base, name) &&
            (pending == NULL || !atl_message_given(&atl_msg_lxc_v1_Config, &pending->base, name)))
            break;
    }
    return index;
}

enum atl_code compute_ct_image_add_volumes(Atoll__Lxc__V1__Config *config,
                                           const Atoll__Lxc__V1__Config *pending, const char *settings,
                                           const char *volume, struct atl_arena *arena, struct atl_error *err)
{
    JSON_AT_EXIT json_object *object = parse_json(settings);
    const json_object *paths = get_member(object, "Volumes");
    if (atl_json_length(paths) > VOLUMES_MAX)
        return atl_fail(err, ATL_E_LIMIT, field, "the image has more than %d volumes", VOLUMES_MAX);
    for (size_t i = 0; i < atl_json_length(paths); i++) {
        const char *path = as_text(json_object_array_get_idx(paths, i));
        if (is_on_mount_point(config, path, arena) ||
            (pending != NULL && is_on_mount_point(pending, path, arena)))
            continue;
        if (strchr(path, ',') != NULL)
            return atl_fail(err, ATL_E_INVALID, field,
                            "a volume of the image has a comma in its path; add a mount point above it");
        const struct atl_param mp = {
            atl_arena_format(arena, "mp%" PRIu32, find_free_index(config, pending, arena)),
            atl_arena_format(arena, "%s,mp=%s,backup=1", volume, path)};
        ATL_TRY(record_setting(config, mp, arena, err));
    }
    return ATL_OK;
}
