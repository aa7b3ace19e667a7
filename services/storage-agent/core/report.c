/* The text of a check; see report.h. */
#include "core/report.h"

#include <string.h>

#include "pure/base/buf.h"

constexpr int WIDTH = 80;

const char *storage_shell_word(const char *word, struct atl_arena *arena)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/";
    ATL_BUF_AT_EXIT struct atl_buf inner = {0};
    if (word[strspn(word, plain)] == '\0')
        return word[0] != '\0' ? word : "''";
    for (; *word != '\0'; word++) {
        if (*word == '\'')
            atl_buf_text(&inner, "'\\'");
        atl_buf_char(&inner, *word);
    }
    return atl_arena_format(arena, "'%.*s'", (int)inner.length, inner.data);
}

static void add_paragraph(struct atl_buf *out, const char *text)
{
    size_t column = 0;
    while (*text != '\0') {
        size_t length = strcspn(text, " ");
        if (column > 0 && column + 1 + length > WIDTH) {
            atl_buf_char(out, '\n');
            column = 0;
        }
        const char *gap = column == 0 ? "  " : " ";
        atl_buf_printf(out, "%s%.*s", gap, (int)length, text);
        column += strlen(gap) + length;
        text += length + strspn(text + length, " ");
    }
    atl_buf_char(out, '\n');
}

static void add_finding(struct atl_buf *out, const Atoll__Cluster__V1__GuestFinding *finding)
{
    atl_buf_printf(out, "%s %u on %s", strcmp(finding->type, "lxc") == 0 ? "CT" : "VM", finding->vmid,
                   finding->node);
    if (finding->key != NULL)
        atl_buf_printf(out, ", %s", finding->key);
    atl_buf_printf(out, ": %s\n", finding->problem);
    add_paragraph(out, finding->detail);
    add_paragraph(out, finding->remedy);
    for (size_t i = 0; i < finding->n_commands; i++)
        atl_buf_printf(out, "    %s\n", finding->commands[i]);
    atl_buf_char(out, '\n');
}

static void add_unlisted(struct atl_buf *out, const Atoll__Cluster__V1__GuestCheckReply *reply)
{
    if (reply->n_unlisted == 0)
        return;
    atl_buf_text(out, "Disks that no guest uses:\n");
    for (size_t i = 0; i < reply->n_unlisted; i++)
        atl_buf_printf(out, "    %s on %s\n", reply->unlisted[i]->volid, reply->unlisted[i]->node);
    add_paragraph(out, "A running task or another program may need them. Otherwise remove them with pvesm "
                       "free on that node.");
    atl_buf_char(out, '\n');
}

static void add_dangling(struct atl_buf *out, const Atoll__Cluster__V1__GuestCheckReply *reply)
{
    if (reply->n_dangling == 0)
        return;
    atl_buf_text(out, "References that lead nowhere:\n");
    for (size_t i = 0; i < reply->n_dangling; i++) {
        const Atoll__Cluster__V1__DanglingReference *to = reply->dangling[i];
        atl_buf_printf(out, "    %s, %s: %s '%s' does not exist\n", to->user, to->key, to->kind, to->name);
    }
    add_paragraph(out,
                  "Change each setting, or create the object. A new object of that name takes the place.");
    atl_buf_char(out, '\n');
}

char *storage_report_text(const Atoll__Cluster__V1__GuestCheckReply *reply, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < reply->n_findings; i++)
        add_finding(&out, reply->findings[i]);
    for (size_t i = 0; i < reply->n_unchecked; i++) {
        atl_buf_printf(&out, "Not checked on %s:\n", reply->unchecked[i]->node);
        add_paragraph(&out, reply->unchecked[i]->reason);
        atl_buf_char(&out, '\n');
    }
    add_dangling(&out, reply);
    add_unlisted(&out, reply);
    atl_buf_printf(&out, "%u guest%s, %u problem%s found.", reply->guests, reply->guests == 1 ? "" : "s",
                   reply->problems, reply->problems == 1 ? "" : "s");
    if (reply->problems > reply->n_findings)
        atl_buf_printf(&out, " The first %zu are listed.", reply->n_findings);
    if (reply->n_dangling > 0)
        atl_buf_printf(&out, " %zu reference%s nowhere.", reply->n_dangling,
                       reply->n_dangling == 1 ? " leads" : "s lead");
    atl_buf_text(&out, reply->n_unchecked > 0 ? " The check is incomplete.\n" : "\n");
    return atl_arena_strndup(arena, out.data, out.length);
}
