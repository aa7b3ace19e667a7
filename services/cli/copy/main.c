/*
 * atoll-copy is the local end of `atoll cp`. It is a program of its own, so that other commands do not load
 * libarchive.
 *
 *     atoll-copy pack RECURSIVE PATH                  writes an archive to standard output
 *     atoll-copy unpack RECURSIVE PATH GUEST_PATH     extracts one from standard input
 *
 * Security of copy. User: the caller. Outside input: archives from guests.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "backup/tree_copy.h"

static enum atl_code unpack_input(const struct atl_tree_target *target, const char *source,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader =
        atl_tar_reader_new(STDIN_FILENO, &(const struct atl_tar_options){0});
    return atl_tree_unpack(reader, target, atl_tree_top_name(source, &arena), err);
}

int main(int argc, char **argv)
{
    struct atl_error error = {0};
    const bool packs = argc == 4 && strcmp(argv[1], "pack") == 0;
    if (!packs && (argc != 5 || strcmp(argv[1], "unpack") != 0)) {
        (void)fputs("only 'atoll cp' starts this program\n", stderr);
        return 2;
    }
    const struct atl_tree_target target = {.path = argv[3], .is_recursive = strcmp(argv[2], "1") == 0};
    const enum atl_code code = packs ? atl_tree_pack(target.path, target.is_recursive, STDOUT_FILENO, &error)
                                     : unpack_input(&target, argv[4], &error);
    if (code != ATL_OK)
        (void)fprintf(stderr, "%s\n", error.text);
    return code != ATL_OK;
}
