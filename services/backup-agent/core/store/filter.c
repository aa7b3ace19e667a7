/* Group filters; see filter.h. */
#include "core/store/filter.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <string.h>

#include "pure/base/text.h"

constexpr int MATCH_STEPS_MAX = 100000;

static bool take_prefix(const char **text, const char *prefix)
{
    if (!atl_text_begins(*text, prefix))
        return false;
    *text += strlen(prefix);
    return true;
}

static bool match_regex(const char *regex, const char *group, bool *ret_matches)
{
    int error = 0;
    PCRE2_SIZE offset = 0;
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)regex, PCRE2_ZERO_TERMINATED, 0, &error, &offset, NULL);
    if (code == NULL)
        return false;
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    pcre2_match_context *context = pcre2_match_context_create(NULL);
    atl_assert(data != NULL && context != NULL);
    pcre2_set_match_limit(context, MATCH_STEPS_MAX);
    int result = pcre2_match(code, (PCRE2_SPTR)group, PCRE2_ZERO_TERMINATED, 0, 0, data, context);
    pcre2_match_context_free(context);
    pcre2_match_data_free(data);
    pcre2_code_free(code);
    *ret_matches = result >= 0;
    return result >= 0 || result == PCRE2_ERROR_NOMATCH;
}

static bool match_rule(const char *rule, const char *group, bool *ret_matches)
{
    if (take_prefix(&rule, "regex:"))
        return match_regex(rule, group, ret_matches);
    if (take_prefix(&rule, "type:")) {
        *ret_matches = take_prefix(&group, rule) && group[0] == '/';
        return strcmp(rule, "vm") == 0 || strcmp(rule, "ct") == 0 || strcmp(rule, "host") == 0;
    }
    if (!take_prefix(&rule, "group:"))
        return false;
    *ret_matches = strcmp(rule, group) == 0;
    return (take_prefix(&rule, "vm/") || take_prefix(&rule, "ct/") || take_prefix(&rule, "host/")) &&
           rule[0] != '\0';
}

enum atl_code backup_filter_apply(const char *filter, const char *group, bool *ret_passes,
                                  struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *copy = atl_strdup(filter ?: "");
    bool has_include = false;
    bool included = false;
    bool excluded = false;
    char *next = NULL;
    for (const char *word = strtok_r(copy, " ", &next); word != NULL; word = strtok_r(NULL, " ", &next)) {
        const char *rule = word;
        bool excludes = !take_prefix(&rule, "include:") && take_prefix(&rule, "exclude:");
        bool matches = false;
        if (!match_rule(rule, group, &matches))
            return atl_fail(err, ATL_E_INVALID, "group-filter",
                            "'%s' is not a valid rule such as type:vm, group:vm/100 or regex:^vm/1", word);
        has_include = has_include || !excludes;
        included = included || (matches && !excludes);
        excluded = excluded || (matches && excludes);
    }
    *ret_passes = !excluded && (included || !has_include);
    return ATL_OK;
}
