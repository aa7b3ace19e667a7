/* Lists, switches and adds APT's repositories. */
#include <fnmatch.h>
#include <openssl/sha.h>
#include <unistd.h>

#include "atoll/node/v1/apt.msg.h"
#include "core/check_table.h"
#include "core/sources.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/formats/digest.h"
#include "system/system.h"
#include "tool/apt.h"

#define PACKAGE   "atoll"
#define MAIN_FILE "/etc/apt/sources.list"
#define LISTS     "/var/lib/apt/lists"
#define FOLDER    MAIN_FILE ".d"

static const struct standard {
    const char *handle;
    const char *name;
    const char *archive;
    const char *suffix;
    const char *component;
} standards[] = {
    {"debian", "Debian", "debian", "", "main"},
    {"debian-updates", "Debian updates", "debian", "-updates", "main"},
    {"debian-security", "Debian security updates", "debian-security", "-security", "main"},
    {"debian-backports", "Debian backports", "debian", "-backports", "main"},
    {"debian-contrib", "Debian contrib, with ZFS", "debian", "", "contrib"},
};

struct survey {
    Atoll__Node__V1__Repositories *reply;
    struct node_sources *sources; /* for each file of the reply */
    const char *codename;
};

struct position {
    size_t file;
    size_t entry;
};

static const char *read_codename(struct atl_oneshot *call)
{
    static const char key[] = "VERSION_CODENAME=";
    const char *value = strstr(node_read_optional(call, "/etc/os-release"), key);
    if (value == NULL)
        return "";
    value += strlen(key) + (value[strlen(key)] == '"');
    return atl_arena_strndup(call->arena, value, strspn(value, "abcdefghijklmnopqrstuvwxyz"));
}

static void add_warning(struct atl_oneshot *call, struct survey *survey, char *path, size_t index,
                        const char *property, const char *message)
{
    auto info = pb_node_repository_info_new(call->arena);
    info->path = path;
    info->index = atl_arena_format(call->arena, "%zu", index);
    info->property = atl_arena_strdup(call->arena, property);
    info->kind = atl_arena_strdup(call->arena, "warning");
    info->message = atl_arena_strdup(call->arena, message);
    pb_node_repositories_add_infos(survey->reply, call->arena, NULL, info);
}

static void warn_about_entry(struct atl_oneshot *call, struct survey *survey,
                             Atoll__Node__V1__RepositoryFile *file, size_t index)
{
    const Atoll__Node__V1__Repository *repository = file->repositories[index];
    const char *suite = node_find_foreign_suite(repository, survey->codename);
    if (!repository->enabled)
        return;

    if (node_is_proxmox_source(repository))
        add_warning(call, survey, file->path, index, "URIs",
                    "The repository belongs to Proxmox, and its packages replace those that Atoll needs.");
    if (suite != NULL && survey->codename[0] != '\0')
        add_warning(call, survey, file->path, index, "Suites",
                    atl_arena_format(call->arena, "The suite %s does not belong to the installed release %s.",
                                     suite, survey->codename));
}

static void add_file(struct atl_oneshot *call, struct survey *survey, char *path, struct atl_buf *all)
{
    struct node_sources *sources = &survey->sources[survey->reply->n_files];
    struct atl_error error = {0};
    bool is_deb822 = fnmatch("*.sources", path, 0) == 0;
    char *text = NULL;
    if ((!is_deb822 && fnmatch("*.list", path, 0) != 0) || access(path, F_OK) != 0)
        return;
    if (node_read_file(call, path, &text, &error) != ATL_OK ||
        node_parse_sources(text, is_deb822, call->arena, sources, &error) != ATL_OK) {
        auto row = pb_node_repository_error_new(call->arena);
        row->path = path;
        row->error = atl_arena_strdup(call->arena, error.text);
        pb_node_repositories_add_errors(survey->reply, call->arena, NULL, row);
        return;
    }

    uint8_t digest[SHA256_DIGEST_LENGTH];
    auto file = pb_node_repository_file_new(call->arena);
    file->path = path;
    file->file_type = atl_arena_strdup(call->arena, is_deb822 ? "sources" : "list");
    (void)SHA256((const uint8_t *)text, strlen(text), digest);
    for (size_t i = 0; i < sizeof digest; i++)
        pb_node_repository_file_add_digest(file, call->arena, NULL, digest[i]);

    size_t capacity = 0;
    for (size_t i = 0; i < sources->count; i++) {
        pb_node_repository_file_add_repositories(file, call->arena, &capacity,
                                                 sources->entries[i].repository);
        warn_about_entry(call, survey, file, i);
    }
    pb_node_repositories_add_files(survey->reply, call->arena, NULL, file);
    atl_buf_printf(all, "%s\n%s\n", path, text);
}

static bool is_from_debian(struct atl_oneshot *call, const Atoll__Node__V1__Repository *repository,
                           const char *suite)
{
    const char *prefix = node_list_prefix(repository, suite, call->arena);
    const char *release =
        node_read_optional(call, atl_arena_format(call->arena, LISTS "/%sInRelease", prefix));
    if (release[0] == '\0')
        release = node_read_optional(call, atl_arena_format(call->arena, LISTS "/%sRelease", prefix));
    return node_is_debian_source(repository, release);
}

/* Finds an entry of Debian with this suite and component, and prefers an enabled one. Returns NULL if there
 * is none. */
static const Atoll__Node__V1__Repository *find_suite(struct atl_oneshot *call, const struct survey *survey,
                                                     const char *suite, const char *component,
                                                     struct position *ret_position)
{
    const Atoll__Node__V1__Repository *found = NULL;
    for (size_t i = 0; i < survey->reply->n_files; i++)
        for (size_t k = 0; k < survey->sources[i].count; k++) {
            const Atoll__Node__V1__Repository *repository = survey->sources[i].entries[k].repository;
            if ((found != NULL && found->enabled) || !node_offers_suite(repository, suite, component) ||
                !is_from_debian(call, repository, suite))
                continue;
            found = repository;
            *ret_position = (struct position){i, k};
        }
    return found;
}

static struct survey read_all(struct atl_oneshot *call)
{
    ATL_BUF_AT_EXIT struct atl_buf all = {0};
    const struct atl_list names = node_list_folder(call, FOLDER);
    struct survey survey = {pb_node_repositories_new(call->arena),
                            atl_arena_array(call->arena, struct node_sources, names.count + 1),
                            read_codename(call)};
    add_file(call, &survey, atl_arena_strdup(call->arena, MAIN_FILE), &all);
    for (size_t i = 0; i < names.count; i++)
        add_file(call, &survey, atl_arena_format(call->arena, FOLDER "/%s", names.items[i]), &all);
    survey.reply->digest = node_digest(call, all.length > 0 ? all.data : "");
    for (size_t i = 0; i < ATL_COUNT(standards); i++) {
        struct position position;
        const Atoll__Node__V1__Repository *found = find_suite(
            call, &survey, atl_arena_format(call->arena, "%s%s", survey.codename, standards[i].suffix),
            standards[i].component, &position);
        auto row = pb_node_standard_repository_new(call->arena);
        row->handle = atl_arena_strdup(call->arena, standards[i].handle);
        row->name = atl_arena_strdup(call->arena, standards[i].name);
        if (found != NULL)
            pb_node_standard_repository_set_status(row, found->enabled);
        pb_node_repositories_add_standard_repos(survey.reply, call->arena, NULL, row);
    }
    return survey;
}

Atoll__Node__V1__Repositories *node_list_repositories(struct atl_oneshot *call)
{
    return read_all(call).reply;
}

enum atl_code node_lacks_own_source(struct atl_oneshot *call, bool *ret_lacks, struct atl_error *err)
{
    const char *line =
        atl_arena_format(call->arena, "\n%s\n", atl_process_sibling("atoll-node-agent", call->arena));
    struct atl_error cause = {0};
    char *files = NULL;
    char *offers = NULL;
    const enum atl_code code = atl_apt_list_files(PACKAGE, call->arena, &files, &cause);
    if (code != ATL_OK && code != ATL_E_STATE)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    if (code == ATL_OK && strstr(files, line) != NULL)
        ATL_TRY(atl_apt_list_offers(PACKAGE, call->arena, &offers, err));
    *ret_lacks = offers != NULL && offers[0] == '\0';
    return ATL_OK;
}

/* Returns the remark about the source of Atoll's updates, or NULL if there is one. */
static const char *describe_own_source(struct atl_oneshot *call)
{
    struct atl_error error = {0};
    bool lacks_source = false;
    if (node_lacks_own_source(call, &lacks_source, &error) != ATL_OK)
        return atl_arena_format(call->arena, "APT cannot tell whether a source offers Atoll: %s", error.text);
    return lacks_source ? atl_arena_format(call->arena,
                                           "No source offers Atoll, so this node gets no updates of it. %s",
                                           node_updates_unavailable.remedy)
                        : NULL;
}

static enum atl_code get_repositories(struct atl_oneshot *call, const Atoll__Node__V1__HostRequest *,
                                      struct atl_error *)
{
    struct survey survey = read_all(call);
    const char *remark = describe_own_source(call);
    if (remark != NULL)
        add_warning(call, &survey, atl_arena_strdup(call->arena, FOLDER), 0, "URIs", remark);
    call->output = &survey.reply->base;
    return ATL_OK;
}

static enum atl_code begin_change(struct atl_oneshot *call, const char *digest, int *ret_lock,
                                  struct survey *ret_survey, struct atl_error *err)
{
    ATL_TRY(node_lock(call, "repositories", 10 * ATL_SECOND, ret_lock, err));
    *ret_survey = read_all(call);
    return atl_digest_check(ret_survey->reply->digest, digest, err);
}

static enum atl_code switch_entry(struct atl_oneshot *call, const struct survey *survey, struct position at,
                                  bool is_enabled, struct atl_error *err)
{
    const struct node_sources *sources = &survey->sources[at.file];
    if ((sources->entries[at.entry].repository->enabled != 0) == is_enabled)
        return ATL_OK;
    return node_write_file(survey->reply->files[at.file]->path,
                           node_switch_source(sources, at.entry, is_enabled, call->arena), 0644, err);
}

static enum atl_code set_repository(struct atl_oneshot *call, const Atoll__Node__V1__SetRepositoryRequest *in,
                                    struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct survey survey;
    ATL_TRY(begin_change(call, in->digest, &lock, &survey, err));

    size_t file = 0;
    while (file < survey.reply->n_files && strcmp(survey.reply->files[file]->path, in->path) != 0)
        file++;
    if (file == survey.reply->n_files)
        return atl_fail(err, ATL_E_INVALID, "path", "'%s' is not a readable list of repositories", in->path);
    if ((size_t)in->index >= survey.sources[file].count)
        return atl_fail(err, ATL_E_INVALID, "index", "the file has %zu entries, which count from 0",
                        survey.sources[file].count);

    return in->has_enabled
               ? switch_entry(call, &survey, (struct position){file, (size_t)in->index}, in->enabled, err)
               : ATL_OK;
}

static enum atl_code enable_standard(struct atl_oneshot *call, const struct survey *survey,
                                     const struct standard *standard, struct atl_error *err)
{
    const char *suite = atl_arena_format(call->arena, "%s%s", survey->codename, standard->suffix);
    struct position own = {0};
    struct position base = {0};
    const Atoll__Node__V1__Repository *found = find_suite(call, survey, suite, standard->component, &own);
    const Atoll__Node__V1__Repository *with_main = find_suite(call, survey, suite, "main", &base);

    /* A second entry for the same archive would make APT fail if it names another key. */
    if ((found == NULL || !found->enabled) && with_main != NULL && with_main->enabled)
        return node_write_file(
            survey->reply->files[base.file]->path,
            node_add_component(&survey->sources[base.file], base.entry, standard->component, call->arena),
            0644, err);
    if (found != NULL)
        return switch_entry(call, survey, own, true, err);

    const char *path = atl_arena_format(call->arena, FOLDER "/atoll-%s.sources", standard->handle);
    return node_write_file(
        path,
        atl_arena_format(call->arena,
                         "Types: deb\nURIs: http://deb.debian.org/%s\nSuites: %s\nComponents: "
                         "main contrib\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg\n",
                         standard->archive, suite),
        0644, err);
}

static enum atl_code add_repository(struct atl_oneshot *call, const Atoll__Node__V1__AddRepositoryRequest *in,
                                    struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    struct survey survey;
    const struct standard *standard = standards;
    while (standard < standards + ATL_COUNT(standards) && strcmp(standard->handle, in->handle) != 0)
        standard++;
    if (standard == standards + ATL_COUNT(standards))
        return atl_fail(err, ATL_E_INVALID, "handle",
                        "Atoll does not use the repository '%s'; choose debian, debian-updates, "
                        "debian-security, debian-backports or debian-contrib",
                        in->handle);

    ATL_TRY(begin_change(call, in->digest, &lock, &survey, err));
    if (survey.codename[0] == '\0')
        return atl_fail(err, ATL_E_STATE, NULL, "/etc/os-release does not name the release");

    return enable_standard(call, &survey, standard, err);
}

ATL_ONESHOT(node_v1_NodePackages_GetRepositories) = {.answer = get_repositories};
ATL_ONESHOT(node_v1_NodePackages_SetRepository) = {.answer = set_repository};
ATL_ONESHOT(node_v1_NodePackages_AddRepository) = {.answer = add_repository};
