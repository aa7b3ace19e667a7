/* `atoll completion`: writes the bash completion and the manual pages for the package. */
#include "cli.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "core/aliases.h"
#include "io/fs.h"

/*
 * Splits the line into words without expanding anything, and quotes each candidate, because other users
 * choose the names. Readline replaces only the text after an open quote, or after a character such as ":"
 * (from the character on for "@"), so the script cuts the rest off. Inside an open quote, it leaves out the
 * candidates that the quote would not protect.
 */
static const char completion_script[] =
    "_atoll() {\n"
    "    local line=${COMP_LINE:0:COMP_POINT} words=() word= quote= kept= opened char i found\n"
    "    for ((i = 0; i < ${#line}; i++)); do\n"
    "        char=${line:i:1}\n"
    "        if [[ $char == \\\\ && $quote != \\' ]]; then word+=${line:(++i):1}\n"
    "        elif [[ $char == \"$quote\" ]]; then quote=\n"
    "        elif [[ $quote ]]; then word+=$char\n"
    "        elif [[ $char == [\\'\\\"] ]]; then quote=$char opened=$word\n"
    "        elif [[ $char == [[:space:]] ]]; then words+=(${word:+\"$word\"}) word= kept=\n"
    "        else\n"
    "            [[ $COMP_WORDBREAKS == *\"$char\"* ]] && kept=$word${char#[@$]}\n"
    "            word+=$char\n"
    "        fi\n"
    "    done\n"
    "    mapfile -t found < <(\"$1\" __complete \"${words[@]:1}\" \"$word\" 2>/dev/null)\n"
    "    COMPREPLY=()\n"
    "    for word in \"${found[@]}\"; do\n"
    "        if [[ $quote ]]; then\n"
    "            [[ $word == *[\\\\\\'\\\"\\$\\`\\!]* ]] || COMPREPLY+=(\"${word#\"$opened\"}\")\n"
    "        else\n"
    "            word=${word#\"$kept\"}\n"
    "            [[ $word ]] && printf -v word %q \"$word\"\n"
    "            COMPREPLY+=(\"$word\")\n"
    "        fi\n"
    "    done\n"
    "}\n"
    "complete -o default -F _atoll atoll\n"
    "for _atoll_link in qm pct pvesh pvesm pveum pvecm pvesr ha-manager vzdump qmrestore pveam pveceph "
    "pveversion pve-firewall pvenode pvereport; "
    "do\n"
    "    [[ $(readlink -f \"$(type -P $_atoll_link)\") == */atoll ]] && complete -o default -F _atoll "
    "$_atoll_link\n"
    "done\n"
    "unset _atoll_link\n";

int cli_print_completion_script(void)
{
    return fputs(completion_script, stdout) == EOF;
}

static bool write_text(const char *path, const struct atl_buf *page)
{
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0666};
    return atl_fs_write(path, page->data, page->length, &options, NULL) == ATL_OK;
}

/* Writes FOLDER/atoll-NOUN.1, or FOLDER/atoll.1 if noun is NULL. */
static bool write_page(const struct cli_commands *commands, const char *folder, const char *noun)
{
    ATL_BUF_AT_EXIT struct atl_buf page = {0};
    ATL_FREE_AT_EXIT char *path =
        noun != NULL ? atl_format("%s/atoll-%s.1", folder, noun) : atl_format("%s/atoll.1", folder);
    cli_man(commands, noun, ATL_VERSION, &page);
    return write_text(path, &page);
}

/* Writes the page of a link such as qm. */
static bool write_link_page(const char *folder, const char *program)
{
    ATL_BUF_AT_EXIT struct atl_buf page = {0};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s.1", folder, program);
    cli_aliases_man(program, ATL_VERSION, &page);
    return write_text(path, &page);
}

int cli_write_man_pages(const struct cli_commands *commands, const char *folder)
{
    bool written = write_page(commands, folder, NULL);
    for (size_t i = 0; i < commands->count && written; i++)
        if (i == 0 || strcmp(commands->items[i].noun, commands->items[i - 1].noun) != 0)
            written = write_page(commands, folder, commands->items[i].noun);
    const char *program = NULL;
    for (size_t i = 0; written && (program = cli_aliases_program(i)) != NULL; i++)
        written = write_link_page(folder, program);
    if (written)
        return 0;
    (void)fprintf(stderr, "atoll: cannot write manual pages to '%s'\n", folder);
    return 1;
}
