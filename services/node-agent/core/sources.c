/* Reads and changes APT's lists of repositories. */
#include "core/sources.h"

#include <string.h>
#include <strings.h>

#include "atoll/node/v1/apt.msg.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

static void add_words(char ***words, size_t *count, char *text, const char *separators,
                      struct atl_arena *arena)
{
    size_t capacity = *count;
    for (char *word; (word = atl_text_item(&text, separators)) != NULL;) {
        *words = atl_arena_grow(arena, *words, *count, &capacity, sizeof **words);
        (*words)[(*count)++] = word;
    }
}

static void add_option(Atoll__Node__V1__Repository *repository, char *key, char *values,
                       struct atl_arena *arena)
{
    auto option = pb_node_repository_option_new(arena);
    option->key = key;
    add_words(&option->values, &option->n_values, values, ",", arena);
    pb_node_repository_add_options(repository, arena, NULL, option);
}

static bool is_type(const char *word)
{
    return word != NULL && (strcmp(word, "deb") == 0 || strcmp(word, "deb-src") == 0);
}

static bool is_complete(const Atoll__Node__V1__Repository *repository)
{
    for (size_t i = 0; i < repository->n_types; i++)
        if (!is_type(repository->types[i]))
            return false;

    for (size_t i = 0; i < repository->n_uris; i++)
        if (strchr(repository->uris[i], ':') == NULL)
            return false;
    if (repository->n_types == 0 || repository->n_uris == 0 || repository->n_suites == 0)
        return false;
    const char *suite = repository->suites[0];
    return repository->n_components > 0 || suite[strlen(suite) - 1] == '/';
}

static void add_entry(struct node_sources *sources, struct node_source entry, struct atl_arena *arena)
{
    Atoll__Node__V1__Repository *repository = entry.repository;
    for (size_t i = 0; i < repository->n_uris; i++) {
        const char *uri = repository->uris[i];
        const char *start = strstr(uri, "://");
        const char *end = start != NULL ? strrchr(start, '@') : NULL;
        if (end != NULL)
            repository->uris[i] = atl_arena_format(arena, "%.*s://***%s", (int)(start - uri), uri, end);
    }
    repository->file_type = atl_arena_strdup(arena, sources->is_deb822 ? "sources" : "list");
    sources->entries[sources->count++] = entry;
}

/* Cuts off the next word. Blanks in brackets belong to it, as in "cdrom:[Debian 12]/". */
static char *cut_word(char **at)
{
    char *word = *at + strspn(*at, " \t");
    char *end = word;
    while (*end != '\0' && *end != ' ' && *end != '\t')
        end += *end == '[' ? strcspn(end, "]") : 1;
    *at = *end != '\0' ? end + 1 : end;
    *end = '\0';
    return word;
}

static Atoll__Node__V1__Repository *parse_one_line(char *line, struct atl_arena *arena)
{
    auto repository = pb_node_repository_new(arena);
    char *comment = strchr(line, '#');
    if (comment != NULL) {
        *comment = '\0';
        repository->comment = atl_text_trim(comment + 1);
    }

    pb_node_repository_add_types(repository, arena, NULL, cut_word(&line));
    char *word = cut_word(&line);
    if (word[0] == '[') {
        for (char *option; (option = atl_text_item(&word, "[]")) != NULL;) {
            char *key = strsep(&option, "=");
            if (option != NULL)
                add_option(repository, key, option, arena);
        }
        word = cut_word(&line);
    }

    pb_node_repository_add_uris(repository, arena, NULL, word);
    add_words(&repository->suites, &repository->n_suites, cut_word(&line), "", arena);
    add_words(&repository->components, &repository->n_components, line, "", arena);
    return is_complete(repository) ? repository : NULL;
}

static enum atl_code parse_list(struct node_sources *sources, struct atl_arena *arena, struct atl_error *err)
{
    for (size_t i = 0; i < sources->line_count; i++) {
        const char *line = sources->lines[i] + strspn(sources->lines[i], " \t");
        Atoll__Node__V1__Repository *repository =
            parse_one_line(atl_arena_strdup(arena, line + strspn(line, "# \t")), arena);
        if (repository == NULL && line[0] != '#' && line[0] != '\0')
            return atl_fail(err, ATL_E_INVALID, NULL, "line %zu is not 'deb URI SUITE COMPONENT...'", i + 1);
        if (repository == NULL)
            continue;
        pb_node_repository_set_enabled(repository, line[0] != '#');
        add_entry(sources, (struct node_source){repository, i, SIZE_MAX, i}, arena);
    }
    return ATL_OK;
}

static void set_field(struct node_source *entry, char *key, char *value, size_t line, struct atl_arena *arena)
{
    Atoll__Node__V1__Repository *repository = entry->repository;
    bool is_enabled = true;
    if (strcasecmp(key, "Types") == 0)
        add_words(&repository->types, &repository->n_types, value, "", arena);
    else if (strcasecmp(key, "URIs") == 0)
        add_words(&repository->uris, &repository->n_uris, value, "", arena);
    else if (strcasecmp(key, "Suites") == 0)
        add_words(&repository->suites, &repository->n_suites, value, "", arena);
    else if (strcasecmp(key, "Components") == 0) {
        add_words(&repository->components, &repository->n_components, value, "", arena);
        entry->components_line = line;
    } else if (strcasecmp(key, "Enabled") != 0)
        add_option(repository, key, value, arena);
    else {
        repository->enabled = !atl_bool_from_text(atl_text_trim(value), &is_enabled) || is_enabled;
        entry->switch_line = line;
    }
}

static bool continues_field(const struct node_sources *sources, size_t line)
{
    return line < sources->line_count && (sources->lines[line][0] == ' ' || sources->lines[line][0] == '\t');
}

/* Reads the paragraph that begins with a field at *line, and moves *line to its end. */
static enum atl_code parse_paragraph(struct node_sources *sources, size_t *line, struct atl_arena *arena,
                                     struct atl_error *err)
{
    struct node_source entry = {pb_node_repository_new(arena), *line, SIZE_MAX, SIZE_MAX};
    pb_node_repository_set_enabled(entry.repository, true);
    while (*line < sources->line_count && sources->lines[*line][0] != '\0') {
        ATL_BUF_AT_EXIT struct atl_buf field = {0};
        size_t first = (*line)++;
        if (sources->lines[first][0] == '#')
            continue;
        atl_buf_text(&field, sources->lines[first]);
        while (continues_field(sources, *line))
            atl_buf_text(&field, sources->lines[(*line)++]);
        char *value = atl_arena_strdup(arena, field.data);
        char *key = strsep(&value, ":");
        if (value == NULL || continues_field(sources, first))
            return atl_fail(err, ATL_E_INVALID, NULL, "line %zu is not 'Field: value'", first + 1);
        set_field(&entry, atl_text_trim(key), value, first, arena);
    }
    if (!is_complete(entry.repository))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the entry at line %zu needs valid Types, URIs, Suites and Components",
                        entry.line + 1);
    add_entry(sources, entry, arena);
    return ATL_OK;
}

static enum atl_code parse_paragraphs(struct node_sources *sources, struct atl_arena *arena,
                                      struct atl_error *err)
{
    for (size_t line = 0; line < sources->line_count;) {
        if (sources->lines[line][0] == '\0' || sources->lines[line][0] == '#') {
            line++;
            continue;
        }
        ATL_TRY(parse_paragraph(sources, &line, arena, err));
    }
    return ATL_OK;
}

enum atl_code node_parse_sources(const char *text, bool is_deb822, struct atl_arena *arena,
                                 struct node_sources *ret_sources, struct atl_error *err)
{
    struct node_sources sources = {.is_deb822 = is_deb822};
    struct atl_lines lines;
    size_t capacity = 0;
    if (atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is not text");

    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        ATL_APPEND(arena, sources.lines, sources.line_count, &capacity, line);
    }

    sources.entries = atl_arena_array(arena, struct node_source, sources.line_count + 1);
    ATL_TRY((is_deb822 ? parse_paragraphs : parse_list)(&sources, arena, err));
    *ret_sources = sources;
    return ATL_OK;
}

char *node_switch_source(const struct node_sources *sources, size_t index, bool is_enabled,
                         struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct node_source *entry = &sources->entries[index];
    size_t place = entry->switch_line != SIZE_MAX ? entry->switch_line : entry->line;
    for (size_t i = 0; i < sources->line_count; i++) {
        const char *line = sources->lines[i];
        if (i == place && !sources->is_deb822) {
            atl_buf_printf(&out, "%s%s\n", is_enabled ? "" : "# ", line + strspn(line, "# \t"));
            continue;
        }
        if (i == place)
            atl_buf_printf(&out, "Enabled: %s\n", is_enabled ? "yes" : "no");
        if (i != entry->switch_line)
            atl_buf_printf(&out, "%s\n", line);
        while (i == entry->switch_line && continues_field(sources, place + 1))
            place++;
        if (i == entry->switch_line)
            i = place;
    }
    return atl_arena_strdup(arena, out.data);
}

char *node_add_component(const struct node_sources *sources, size_t index, const char *component,
                         struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < sources->line_count; i++) {
        const char *line = sources->lines[i];
        if (i != sources->entries[index].components_line) {
            atl_buf_printf(&out, "%s\n", line);
            continue;
        }
        size_t end = strspn(line, "# \t");
        end += strcspn(line + end, sources->is_deb822 ? "" : "#");
        while (end > 0 && (line[end - 1] == ' ' || line[end - 1] == '\t'))
            end--;
        atl_buf_printf(&out, "%.*s %s%s\n", (int)end, line, component, line + end);
    }
    return atl_arena_strdup(arena, out.data);
}

bool node_offers_suite(const Atoll__Node__V1__Repository *repository, const char *suite,
                       const char *component)
{
    return ATL_TEXTS_HAVE(repository->types, repository->n_types, "deb") &&
           ATL_TEXTS_HAVE(repository->suites, repository->n_suites, suite) &&
           ATL_TEXTS_HAVE(repository->components, repository->n_components, component);
}

/* Returns the host and the path of the first URI, without a login and a final slash. */
static char *read_place(const Atoll__Node__V1__Repository *repository, struct atl_arena *arena)
{
    const char *place = strchr(repository->uris[0], ':') + 1;
    place = atl_text_after(place, "//***@") ?: atl_text_after(place, "//") ?: place;
    return atl_arena_strndup(arena, place, strlen(place) - atl_text_ends(place, "/"));
}

char *node_list_prefix(const Atoll__Node__V1__Repository *repository, const char *suite,
                       struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (const char *at = atl_arena_format(arena, "%s/dists/%s/", read_place(repository, arena), suite);
         *at != '\0'; at++) {
        if (strchr("\\|{}[]<>\"^~_=!@#$%&* ", *at) != NULL)
            atl_buf_printf(&out, "%%%02x", (unsigned int)*at);
        else
            atl_buf_char(&out, (char)(*at == '/' ? '_' : *at));
    }
    return atl_arena_strdup(arena, out.data);
}

bool node_is_debian_source(const Atoll__Node__V1__Repository *repository, const char *release)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const char *line = release; *line != '\0'; line = atl_text_next_line(line))
        if (atl_text_begins(line, "Origin: Debian\n") || atl_text_begins(line, "Origin: Debian Backports\n"))
            return true;
    if (release[0] != '\0' || node_is_proxmox_source(repository))
        return false;

    char *path = read_place(repository, &arena);
    const char *host = strsep(&path, "/");
    if (path == NULL || atl_text_ends(host, ".debian.org"))
        return atl_text_ends(host, ".debian.org");
    return strcmp(path, "debian") == 0 || strcmp(path, "debian-security") == 0 ||
           atl_text_begins(path, "etc/apt/mirrors/debian");
}

const char *node_find_foreign_suite(const Atoll__Node__V1__Repository *repository, const char *codename)
{
    static const char *const releases[] = {"buster", "bullseye", "bookworm", "trixie",
                                           "forky",  "sid",      "testing",  "unstable"};
    for (size_t i = 0; i < repository->n_suites; i++) {
        const char *suite = repository->suites[i];
        for (size_t k = 0; k < ATL_COUNT(releases); k++)
            if (strcspn(suite, "-/") == strlen(releases[k]) &&
                strncmp(suite, releases[k], strlen(releases[k])) == 0 && strcmp(releases[k], codename) != 0)
                return suite;
    }
    return NULL;
}

bool node_is_proxmox_source(const Atoll__Node__V1__Repository *repository)
{
    static const char *const products[] = {"pve", "pbs", "pmg", "pdm"};
    static const char *const channels[] = {"-enterprise", "-no-subscription", "-test", "test"};
    for (size_t i = 0; i < repository->n_uris; i++)
        if (strstr(repository->uris[i], ".proxmox.com/") != NULL ||
            strstr(repository->uris[i], "/proxmox/debian") != NULL)
            return true;

    for (size_t i = 0; i < repository->n_components; i++)
        for (size_t k = 0; k < ATL_COUNT(products) * ATL_COUNT(channels); k++)
            if (atl_text_is(atl_text_after(repository->components[i], products[k / ATL_COUNT(channels)]),
                            channels[k % ATL_COUNT(channels)]))
                return true;
    return false;
}
