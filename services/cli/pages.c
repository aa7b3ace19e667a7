/* `atoll completion`: writes the bash completion and the manual pages for the package. */
#include "cli.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "core/aliases.h"
#include "io/fs.h"

/* Readline splits words at :, = and @. The script undoes that. */
static const char completion_script[] =
    "_atoll() {\n"
    "    local line=${COMP_LINE:0:COMP_POINT} words typed kept mark IFS=$' \\t\\n'\n"
    "    read -ra words <<<\"$line\"\n"
    "    [[ $line == *[[:space:]] ]] && words+=('')\n"
    "    typed=${words[-1]}\n"
    "    kept=\n"
    "    for mark in : = @; do\n"
    "        [[ $COMP_WORDBREAKS == *$mark* && $typed == *$mark* ]] || continue\n"
    "        [[ ${typed%\"$mark\"*}$mark == \"$kept\"* ]] && kept=${typed%\"$mark\"*}$mark\n"
    "    done\n"
    "    IFS=$'\\n'\n"
    "    COMPREPLY=($(\"$1\" __complete \"${words[@]:1}\" 2>/dev/null))\n"
    "    COMPREPLY=(\"${COMPREPLY[@]#\"$kept\"}\")\n"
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
