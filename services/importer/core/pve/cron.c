/* Converts the backup jobs in vzdump.cron: "30 2 * * 1,3 root vzdump 100 --storage nas". */
#include <strings.h>

#include "core/pve/planner.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/format.h"
#include "pure/formats/lines.h"

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, USER, PROGRAM, FIELDS };

/* Returns the next word of a shell command without its quotes, or NULL. */
static char *next_word(char **rest)
{
    char *from = *rest + atl_text_blanks(*rest);
    char *const word = from;
    char *to = from;
    if (*from == '\0')
        return NULL;

    for (char quote = '\0'; *from != '\0' && (quote != '\0' || atl_text_blanks(from) == 0); from++) {
        if (*from == quote)
            quote = '\0';
        else if (quote == '\0' && (*from == '\'' || *from == '"'))
            quote = *from;
        else if (quote != '\'' && *from == '\\' && from[1] != '\0')
            *to++ = *++from;
        else
            *to++ = *from;
    }

    *rest = from + atl_text_blanks(from);
    *to = '\0';
    return word;
}

static void add_field(const char *field, bool is_weekday, struct atl_buf *out)
{
    static const char *const days[] = {"sun", "mon", "tue", "wed", "thu", "fri", "sat", "sun"};
    for (const char *at = field; *at != '\0'; at++) {
        if (is_weekday && atl_text_after(at, "0-") != NULL) /* a schedule's week begins on Monday */
            atl_buf_text(out, "sun,mon");
        else if (is_weekday && *at >= '0' && *at <= '7')
            atl_buf_text(out, days[*at - '0']);
        else if (*at == '-')
            atl_buf_text(out, "..");
        else
            atl_buf_char(out, *at);
    }
}

static bool add_schedule(char *const *fields, struct atl_buf *out)
{
    const bool has_weekday = strcmp(fields[WEEKDAY], "*") != 0;
    const bool has_day = strcmp(fields[DAY], "*") != 0;
    const size_t start = out->length;
    const char *expected = NULL;
    if (has_weekday) {
        add_field(atl_text_lower(fields[WEEKDAY]), true, out);
        atl_buf_char(out, ' ');
    }

    if (has_day || strcmp(fields[MONTH], "*") != 0) {
        atl_buf_text(out, "*-");
        add_field(fields[MONTH], false, out);
        atl_buf_char(out, '-');
        add_field(fields[DAY], false, out);
        atl_buf_char(out, ' ');
    }

    add_field(fields[HOUR], false, out);
    atl_buf_text(out, strlen(fields[MINUTE]) == 1 && fields[MINUTE][0] != '*' ? ":0" : ":");
    add_field(fields[MINUTE], false, out);

    /* Refuse a weekday together with a day: cron runs if either matches, a schedule only if both do. */
    return !(has_weekday && has_day) &&
           atl_format_matches("pve-calendar-event", out->data + start, out->length - start, &expected);
}

/*
 * Converts the arguments of vzdump into settings of a job. Returns false if one is neither an option nor an
 * id.
 */
static bool add_options(char *rest, struct atl_buf *out, struct atl_arena *arena)
{
    struct atl_list ids = {0};
    for (char *word; (word = next_word(&rest)) != NULL && word[0] != '#';) {
        if (word[0] != '-' && word[strspn(word, "0123456789,")] != '\0')
            return false;
        if (word[0] != '-') {
            atl_list_append(&ids, word, arena);
            continue;
        }
        char *value = word + strspn(word, "-");
        const char *key = strsep(&value, "=");
        if (value == NULL && rest[0] != '-')
            value = next_word(&rest);
        atl_buf_printf(out, "\t%s %s\n", key, value ?: "1");
    }

    if (ids.count > 0)
        atl_buf_printf(out, "\tvmid %s\n", atl_list_to_text(&ids, arena));
    return true;
}

/* Converts one line into a job. Returns why it cannot, or NULL. A '#' before the program disables the job. */
static const char *convert_line(char *line, struct atl_buf *out, struct atl_arena *arena)
{
    char *fields[FIELDS];
    atl_buf_printf(out, "vzdump: cron-%08" PRIx32 "\n\tschedule ", atl_fnv32_text(ATL_FNV32_INIT, line));
    for (size_t i = 0; i < FIELDS; i++)
        if ((fields[i] = next_word(&line)) == NULL)
            return "expected five times, a user and vzdump";
    if (!atl_text_ends(fields[PROGRAM], "vzdump"))
        return "the program is not vzdump";
    if (!add_schedule(fields, out))
        return "no schedule has the meaning of these times";
    atl_buf_printf(out, "\n\tenabled %d\n", fields[PROGRAM][0] != '#');
    return add_options(line, out, arena) ? NULL : "the command has more than the options of vzdump";
}

static void add_job(struct importer_import *import, const struct atl_buf *text, uint32_t number,
                    struct config_doc *jobs)
{
    const struct config_doc *doc = config_doc_read(jobs->path, text->data, text->length, import->arena);
    struct atl_warnings warnings = {.arena = import->arena};
    if (doc->count != 1) {
        importer_note(import, IMPORTER_WARNING, number,
                      "the line is left out: its options are not understood");
        return;
    }

    config_doc_check(doc, text->data, text->length, &warnings);
    for (size_t i = 0; i < warnings.count; i++)
        if (strcmp(warnings.items[i].word, "maxfiles") != 0)
            importer_note(import, IMPORTER_WARNING, number, "'%s' is not understood", warnings.items[i].word);
    doc->entries[0]->number = doc->entries[0]->end_number = number;
    config_doc_add(jobs, doc->entries[0]);
}

struct config_doc *importer_read_cron(struct importer_import *import, const struct importer_source_file *file)
{
    struct config_doc *jobs = config_doc_read("jobs.cfg", "", 0, import->arena);
    char *rest = importer_text(import, file);
    for (uint32_t number = 1; rest != NULL; number++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        char *line = atl_text_trim(strsep(&rest, "\n"));
        if (line[0] == '\0' || line[0] == '#' || strncasecmp(line, "PATH", strlen("PATH")) == 0)
            continue;
        const char *fault = convert_line(line, &text, import->arena);
        if (fault != NULL)
            importer_note(import, IMPORTER_WARNING, number, "the line is left out: %s", fault);
        else
            add_job(import, &text, number, jobs);
    }
    return jobs;
}
