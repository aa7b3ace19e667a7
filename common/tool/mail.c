/* Runs sendmail. */
#include "tool/mail.h"

enum atl_code atl_mail_send(const struct atl_mail *mail, atl_ns timeout, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_argv words = {.arena = &arena};
    ATL_ARGV_ADD(&words, "sendmail");
    if (mail->from != NULL)
        ATL_ARGV_ADD(&words, "-f", mail->from);
    ATL_ARGV_ADD(&words, "-i", "--"); /* with -i, a line with a single dot does not end the mail */
    atl_argv_add(&words, mail->to, mail->to_count);

    const struct atl_tool tool = {.argv = words.items,
                                  .package = "postfix",
                                  .timeout = timeout,
                                  .input = mail->text,
                                  .input_size = mail->text_size};
    const enum atl_code code = atl_tool_run(&tool, &arena, NULL, err);
    if (code == ATL_E_ABSENT)
        return atl_fail(err, code, NULL, "this node has no sendmail; install a mail server such as postfix");
    return code;
}
