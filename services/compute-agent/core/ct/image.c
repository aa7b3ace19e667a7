/* Reads the metadata of an OCI or Docker image archive. */
#include "core/ct/image.h"

#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/command.h"
#include "core/ct/stat.h"
#include "pure/base/nul_list.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/formats/utf8.h"

constexpr int INDEX_DEPTH_MAX = 4;
constexpr int SHA256_DIGITS = 64;
constexpr int SIGRTMIN_LINUX = 34;
constexpr int SETTINGS_MAX = 32768;
constexpr int GROUPS_MAX = 64;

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

/* --- the user --- */

static bool is_number(const char *text)
{
    return text[0] != '\0' && strlen(text) < 10 && text[strspn(text, "0123456789")] == '\0';
}

/* The fields of a line of passwd or group. */
enum { NAME_FIELD, ID_FIELD = 2, GID_FIELD, MEMBERS_FIELD = GID_FIELD, HOME_FIELD = 5, ACCOUNT_FIELDS };

/* Splits the next line, and advances *lines. Missing fields are empty. Returns false after the last line. */
static bool next_account(char **lines, const char *ret_fields[ACCOUNT_FIELDS])
{
    char *rest = strsep(lines, "\n");
    if (rest == NULL)
        return false;
    for (size_t i = 0; i < ACCOUNT_FIELDS; i++)
        ret_fields[i] = rest != NULL ? strsep(&rest, ":") : "";
    return true;
}

/* Finds a name or an id in passwd or group. Without an entry, the fields stay as they are. */
static void find_account(const char *file, const char *name, const char *fields[ACCOUNT_FIELDS],
                         struct atl_arena *arena)
{
    const char *line[ACCOUNT_FIELDS];
    for (char *lines = atl_arena_strdup(arena, file); next_account(&lines, line);) {
        if (strcmp(line[is_number(name) ? ID_FIELD : NAME_FIELD], name) == 0) {
            memcpy(fields, line, sizeof line);
            return;
        }
    }
}

/* Returns "27,44": the groups that list the user. A container has no ids beyond 65535. */
static const char *list_groups(const char *group, const char *user_name, struct atl_arena *arena)
{
    const char *member = atl_arena_format(arena, ",%s,", user_name);
    const char *line[ACCOUNT_FIELDS];
    const char *list = "";
    size_t count = 0;
    for (char *lines = atl_arena_strdup(arena, group); count < GROUPS_MAX && next_account(&lines, line);)
        if (is_number(line[ID_FIELD]) && strtoul(line[ID_FIELD], NULL, 10) <= UINT16_MAX &&
            strstr(atl_arena_format(arena, ",%s,", line[MEMBERS_FIELD]), member) != NULL)
            list = atl_arena_format(arena, "%s%s%s", list, count++ > 0 ? "," : "", line[ID_FIELD]);
    return list;
}

struct image_user {
    const char *uid;
    const char *gid;
    const char *groups;
    const char *home;
};

/* Resolves USER or USER:GROUP. As in Docker, the second form has no further groups. Root needs none. */
static bool resolve_user(const char *text, const char *passwd, const char *group, struct image_user *ret_user,
                         struct atl_arena *arena)
{
    char *group_name = atl_arena_strdup(arena, text);
    const char *user_name = strsep(&group_name, ":");
    const char *id = user_name[0] == '\0' || strcmp(user_name, "root") == 0 ? "0" : user_name;
    const char *account[ACCOUNT_FIELDS] = {[ID_FIELD] = id, [GID_FIELD] = "0", [HOME_FIELD] = ""};
    const char *named_group[ACCOUNT_FIELDS] = {[ID_FIELD] = group_name};
    find_account(passwd, id, account, arena); /* a number needs no entry */
    if (group_name != NULL)
        find_account(group, group_name, named_group, arena);

    const bool has_groups = group_name == NULL && account[NAME_FIELD] != NULL &&
                            account[NAME_FIELD][0] != '\0' && strcmp(account[ID_FIELD], "0") != 0;
    *ret_user =
        (struct image_user){.uid = account[ID_FIELD],
                            .gid = named_group[ID_FIELD] ?: account[GID_FIELD],
                            .groups = has_groups ? list_groups(group, account[NAME_FIELD], arena) : "",
                            .home = account[HOME_FIELD][0] == '/' ? account[HOME_FIELD] : "/"};
    return is_number(ret_user->uid) && is_number(ret_user->gid);
}

const char *compute_ct_image_settings(const char *config, const char *passwd, const char *group,
                                      struct atl_arena *arena, struct atl_error *err)
{
    static const char *const keys[] = {"Entrypoint", "Cmd", "Env", "WorkingDir", "StopSignal"};
    JSON_AT_EXIT json_object *whole = parse_json(config);
    JSON_AT_EXIT json_object *settings = json_object_new_object();
    const json_object *given = get_member(whole, "config");
    const char *user = as_text(get_member(given, "User"));
    struct image_user resolved;
    if (!resolve_user(user, passwd, group, &resolved, arena)) {
        (void)atl_fail(err, ATL_E_INVALID, field, "the image does not define its user '%.100s'", user);
        return NULL;
    }
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        (void)json_object_object_add(settings, keys[i], json_object_get(get_member(given, keys[i])));
    (void)json_object_object_add(settings, "Uid", json_object_new_string(resolved.uid));
    (void)json_object_object_add(settings, "Gid", json_object_new_string(resolved.gid));
    (void)json_object_object_add(settings, "Groups", json_object_new_string(resolved.groups));
    (void)json_object_object_add(settings, "Home", json_object_new_string(resolved.home));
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

static enum atl_code add_raw(struct compute_ct_doc *doc, const char *key, const char *value,
                             struct atl_error *err)
{
    if (!is_one_line(value))
        return atl_fail(err, ATL_E_INVALID, field, "the image's value for %s has control characters", key);
    atl_section_add(&doc->sections[0], key, atl_arena_strdup(doc->arena, value), doc->arena);
    return ATL_OK;
}

static bool has_variable(const char *env, const char *entry)
{
    size_t name = strcspn(entry, "=") + 1;
    while (env != NULL && strncmp(env, entry, name) != 0) {
        size_t length = atl_nul_list_entry_length(env);
        env = env[length] != '\0' ? env + length + 2 : NULL;
    }
    return env != NULL;
}

/* `env` takes only names of letters, digits and underscores. Other variables become raw lines. */
static enum atl_code apply_variable(struct compute_ct_doc *doc, const char *entry, struct atl_error *err)
{
    Atoll__Lxc__V1__Config *config = doc->now->config;
    size_t name = strspn(entry, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
    if (name == 0 || strchr(entry, '=') == NULL || has_variable(config->env, entry))
        return ATL_OK;
    if (!is_one_line(entry))
        return atl_fail(err, ATL_E_INVALID, "env",
                        "the image's variable %.*s has control characters; set it in env",
                        (int)(name < 60 ? name : 60), entry);
    if (entry[name] != '=' || entry[atl_nul_list_entry_length(entry)] != '\0')
        return add_raw(doc, "lxc.environment", entry, err);
    config->env = config->env != NULL ? atl_arena_format(doc->arena, "%s\\0%s", config->env, entry)
                                      : atl_arena_strdup(doc->arena, entry);
    return ATL_OK;
}

static enum atl_code apply_command(struct compute_ct_doc *doc, const json_object *settings,
                                   struct atl_error *err)
{
    static const char *const keys[] = {"Entrypoint", "Cmd"};
    ATL_BUF_AT_EXIT struct atl_buf command = {0};
    for (size_t k = 0; k < ATL_COUNT(keys); k++) {
        const json_object *words = get_member(settings, keys[k]);
        for (size_t i = 0; i < atl_json_length(words); i++)
            compute_ct_command_add(&command, as_text(json_object_array_get_idx(words, i)));
    }
    if (doc->now->config->entrypoint != NULL || command.length == 0)
        return ATL_OK;
    if (!is_one_line(command.data))
        return atl_fail(err, ATL_E_INVALID, "entrypoint",
                        "the image's command has control characters; set entrypoint");
    doc->now->config->entrypoint = atl_arena_strdup(doc->arena, command.data);
    return ATL_OK;
}

static bool runs_init_system(const Atoll__Lxc__V1__Config *config)
{
    static const char *const programs[] = {"/sbin/init", "/usr/sbin/init", "/lib/systemd/systemd",
                                           "/usr/lib/systemd/systemd"};
    for (size_t i = 0; config->entrypoint != NULL && i < ATL_COUNT(programs); i++)
        if (strcmp(config->entrypoint, programs[i]) == 0)
            return true;
    return config->entrypoint == NULL;
}

/*
 * An application has no init system that sets addresses and HOME, and mounts /dev/shm. As in Docker, any user
 * may listen on the low ports of the container's own network.
 */
static enum atl_code adapt_to_application(struct compute_ct_doc *doc, const char *stop_signal,
                                          const char *home, struct atl_error *err)
{
    Atoll__Lxc__V1__Config *config = doc->now->config;
    for (size_t i = 0; i < config->n_net; i++) {
        Atoll__Lxc__V1__Net *net = config->net[i]->value;
        if (net != NULL && !net->has_host_managed)
            pb_lxc_net_set_host_managed(net, true);
    }
    ATL_TRY(apply_variable(doc, atl_arena_format(doc->arena, "HOME=%s", home), err));
    ATL_TRY(add_raw(doc, "lxc.sysctl.net.ipv4.ip_unprivileged_port_start", "0", err));
    ATL_TRY(add_raw(doc, "lxc.mount.entry", "tmpfs dev/shm tmpfs nosuid,nodev,create=dir 0 0", err));
    return stop_signal[0] == '\0' ? add_raw(doc, "lxc.signal.halt", "SIGTERM", err) : ATL_OK;
}

enum atl_code compute_ct_image_apply(struct compute_ct_doc *doc, const char *settings, struct atl_error *err)
{
    JSON_AT_EXIT json_object *object = parse_json(settings);
    const json_object *env = get_member(object, "Env");
    const char *uid = as_text(get_member(object, "Uid"));
    const char *gid = as_text(get_member(object, "Gid"));
    const char *groups = as_text(get_member(object, "Groups"));
    const char *folder = as_text(get_member(object, "WorkingDir"));
    const char *stop_signal = as_text(get_member(object, "StopSignal"));
    if (!is_number(uid) || !is_number(gid) || groups[strspn(groups, "0123456789,")] != '\0' ||
        (stop_signal[0] != '\0' && compute_ct_signal(stop_signal, SIGRTMIN_LINUX) == 0))
        return atl_fail(err, ATL_E_INVALID, field, "the image has an invalid user or stop signal");
    ATL_TRY(apply_command(doc, object, err));
    for (size_t i = 0; i < atl_json_length(env); i++)
        ATL_TRY(apply_variable(doc, as_text(json_object_array_get_idx(env, i)), err));
    const char *const lines[][3] = {/* key, value, default */
                                    {"lxc.signal.halt", stop_signal, ""},
                                    {"lxc.init.groups", groups, ""},
                                    {"lxc.init.gid", gid, "0"},
                                    {"lxc.init.uid", uid, "0"},
                                    {"lxc.init.cwd", folder, ""}};
    for (size_t i = 0; i < ATL_COUNT(lines); i++)
        if (strcmp(lines[i][1], lines[i][2]) != 0)
            ATL_TRY(add_raw(doc, lines[i][0], lines[i][1], err));
    if (!runs_init_system(doc->now->config))
        ATL_TRY(adapt_to_application(doc, stop_signal, as_text(get_member(object, "Home")), err));
    return ATL_OK;
}
