/* The decisions of the ACME client. */
#include "core/acme.h"

#include <ctype.h>
#include <string.h>

#include "core/text.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "pure/formats/lines.h"

#define WORD_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

bool node_is_renewal_due(int64_t not_before, int64_t not_after, int64_t now)
{
    return now >= not_after - (not_after - not_before) / 3;
}

enum atl_code node_list_domains(const Atoll__Node__V1__NodeConfig *config, struct atl_arena *arena,
                                struct node_domain domains[NODE_DOMAINS_MAX], size_t *ret_count,
                                struct atl_error *err)
{
    const struct atl_list plain =
        atl_list_from_text(config->acme != NULL ? config->acme->domains : NULL, arena);
    size_t count = 0;
    if (plain.count + config->n_acmedomain > NODE_DOMAINS_MAX)
        return atl_fail(err, ATL_E_STATE, NULL, "a certificate can have at most %d names", NODE_DOMAINS_MAX);

    for (size_t i = 0; i < config->n_acmedomain; i++) {
        const Atoll__Node__V1__AcmeDomain *one = config->acmedomain[i]->value;
        if (one != NULL && one->domain != NULL)
            domains[count++] = (struct node_domain){one->domain, one->plugin ?: "standalone", one->alias};
    }

    for (size_t i = 0; i < plain.count; i++)
        domains[count++] = (struct node_domain){plain.items[i], "standalone", NULL};
    if (count == 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the node has no names for ACME; set acmedomain0 with 'atoll node set'");

    for (size_t i = 0; i < count; i++) {
        domains[i].name = atl_text_lower(atl_arena_strdup(arena, domains[i].name));
        for (size_t k = 0; k < i; k++)
            if (strcmp(domains[k].name, domains[i].name) == 0)
                return atl_fail(err, ATL_E_STATE, NULL, "the node lists the name %s twice", domains[i].name);
    }
    *ret_count = count;
    return ATL_OK;
}

char *node_name_record(const struct node_domain *domain, struct atl_arena *arena)
{
    const char *name = domain->alias ?: domain->name;
    return atl_arena_format(arena, "_acme-challenge.%s", name + (atl_text_begins(name, "*.") ? 2 : 0));
}

enum atl_code node_parse_variables(const char *data, struct atl_arena *arena, struct atl_list *ret_variables,
                                   struct atl_error *err)
{
    struct atl_list variables = {0};
    struct atl_lines lines;
    const char *text = node_decode_text(data ?: "", arena);
    if (text == NULL || atl_lines_init(&lines, text, strlen(text), arena, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "data", "the value is not text in base64");

    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        line = atl_text_trim(line);
        if (line[0] == '\0' || line[0] == '#')
            continue;
        if (atl_text_begins(line, "export "))
            line += 7;
        const char *key = atl_text_trim(strsep(&line, "="));
        if (line == NULL || key[0] == '\0' || isdigit((unsigned char)key[0]) ||
            key[strspn(key, WORD_LETTERS)] != '\0')
            return atl_fail(err, ATL_E_INVALID, "data", "line %u is not KEY=value", lines.number);
        atl_list_add(&variables, atl_arena_format(arena, "%s=%s", key, atl_text_unquote(atl_text_trim(line))),
                     arena);
    }
    *ret_variables = variables;
    return ATL_OK;
}

static const char *find_variable(const struct atl_list *variables, const char *key)
{
    for (size_t i = 0; i < variables->count; i++)
        if (atl_text_begins(variables->items[i], key) && variables->items[i][strlen(key)] == '=')
            return variables->items[i] + strlen(key) + 1;
    return "";
}

enum atl_code node_write_update(const struct atl_list *variables, bool adds, const char *record,
                                const char *value, struct atl_arena *arena, char **ret_text,
                                struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *server = find_variable(variables, "NSUPDATE_SERVER");
    const char *zone = find_variable(variables, "NSUPDATE_ZONE");
    const char *key = find_variable(variables, "NSUPDATE_KEY_NAME");
    const char *secret = find_variable(variables, "NSUPDATE_KEY_SECRET");
    if (server[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, "data", "nsupdate needs NSUPDATE_SERVER");
    if (find_variable(variables, "NSUPDATE_KEY")[0] != '\0' || (key[0] == '\0') != (secret[0] == '\0'))
        return atl_fail(err, ATL_E_INVALID, "data",
                        "give the key of nsupdate as NSUPDATE_KEY_NAME and NSUPDATE_KEY_SECRET");

    atl_buf_printf(&text, "server %s %s\n", server, find_variable(variables, "NSUPDATE_SERVER_PORT"));
    if (zone[0] != '\0')
        atl_buf_printf(&text, "zone %s\n", zone);
    if (key[0] != '\0')
        atl_buf_printf(&text, "key %s%s %s\n", strchr(key, ':') != NULL ? "" : "hmac-sha256:", key, secret);
    atl_buf_printf(&text, "update %s %s. 60 IN TXT \"%s\"\nsend\n", adds ? "add" : "delete", record, value);
    *ret_text = atl_arena_strdup(arena, text.data);
    return ATL_OK;
}

static void add_detail(struct atl_buf *text, json_object *problem)
{
    const char *detail = atl_json_text(problem, "detail");
    if (detail[0] != '\0')
        atl_buf_printf(text, "%s%.400s", text->length > 0 ? "; " : "", detail);
}

char *node_describe_problem(const char *body, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *document = atl_json_parse(body, strlen(body));
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    json_object *item = NULL;
    add_detail(&text, document);
    add_detail(&text, atl_json_get(document, "error"));
    for (size_t i = 0; (item = atl_json_item(document, "subproblems", i)) != NULL; i++)
        add_detail(&text, item);
    for (size_t i = 0; (item = atl_json_item(document, "challenges", i)) != NULL; i++)
        add_detail(&text, atl_json_get(item, "error"));
    return text.length > 0 ? atl_arena_strdup(arena, text.data) : NULL;
}

static struct node_challenge find_challenge(json_object *document, const char *type, struct atl_arena *arena)
{
    json_object *challenge = atl_json_find(atl_json_get(document, "challenges"), "type", type);
    const char *token = atl_json_text(challenge, "token");
    if (token[0] == '\0' || token[strspn(token, WORD_LETTERS "-")] != '\0')
        return (struct node_challenge){0};
    return (struct node_challenge){atl_json_trimmed(challenge, "url", arena), atl_arena_strdup(arena, token)};
}

struct node_authorization node_parse_authorization(const char *body, struct atl_arena *arena)
{
    ATL_JSON_AT_EXIT json_object *document = atl_json_parse(body, strlen(body));
    const char *name = atl_json_text(atl_json_get(document, "identifier"), "value");
    return (struct node_authorization){
        atl_arena_strdup(arena, atl_json_text(document, "status")),
        atl_arena_format(arena, "%s%s", atl_json_number(document, "wildcard") != 0 ? "*." : "", name),
        find_challenge(document, "http-01", arena), find_challenge(document, "dns-01", arena)};
}
