/* atoll-recover reads backups from the folder of a store. It needs no service and no network. */
#include <getopt.h>
#include <stdio.h>
#include <string.h>

#include "io/fs.h"
#include "recover.h"

static const char usage[] =
    "usage: atoll-recover [--key FILE] [--passphrase-file FILE] COMMAND STORE ...\n"
    "  list    STORE                               list the snapshots\n"
    "  files   STORE SNAPSHOT                      list the files of a snapshot\n"
    "  verify  STORE [SNAPSHOT]                    read and check all data\n"
    "  restore STORE SNAPSHOT FILE TARGET          write a disk or a configuration; TARGET - is standard "
    "output\n"
    "  extract STORE SNAPSHOT FILE FOLDER [PATH]   unpack a file archive, or a part of it\n"
    "  key     STORE SNAPSHOT MASTER_KEY           print the encryption key\n";

static const struct command {
    const char *name;
    int operands_min, operands_max;
    backup_recover_fn *run;
} commands[] = {
    {"list", 0, 0, backup_recover_list},       {"files", 1, 1, backup_recover_files},
    {"verify", 0, 1, backup_recover_verify},   {"restore", 3, 3, backup_recover_restore},
    {"extract", 3, 4, backup_recover_extract}, {"key", 2, 2, backup_recover_key},
};

static enum atl_code run_command(const struct command *command, char **operands, const char *key_file,
                                 const char *passphrase_file, struct atl_error *err)
{
    char passphrase[1024] = "", text[ATL_PBS_KEY_FILE_MAX] = "";
    ATL_CLEANUP(atl_pbs_key_done) struct atl_pbs_key key = {0};
    struct backup_recover recover = {operands[0], key_file ? &key : NULL, passphrase_file ? passphrase : NULL,
                                     operands + 1};
    enum atl_code code = ATL_OK;
    if (passphrase_file)
        code = atl_fs_read_text(passphrase_file, passphrase, sizeof passphrase, NULL, err);
    passphrase[strcspn(passphrase, "\n")] = '\0';
    if (code == ATL_OK && key_file)
        code = atl_fs_read_text(key_file, text, sizeof text, NULL, err);
    if (code == ATL_OK && key_file)
        code = atl_pbs_key_from_text(text, recover.passphrase, &key, err);
    if (code == ATL_OK)
        code = command->run(&recover, err);
    if (fflush(stdout) != 0 && code == ATL_OK)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot write to standard output");
    return code;
}

static const struct command *find_command(char **words, int count)
{
    for (size_t i = 0; i < ATL_COUNT(commands) && count >= 2; i++)
        if (strcmp(words[0], commands[i].name) == 0 && count - 2 >= commands[i].operands_min &&
            count - 2 <= commands[i].operands_max)
            return &commands[i];
    return NULL;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"key", required_argument, NULL, 'k'},
                                            {"passphrase-file", required_argument, NULL, 'p'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    const char *key_file = NULL, *passphrase_file = NULL;
    int option = 0;
    while ((option = getopt_long(argc, argv, "h", options, NULL)) == 'k' || option == 'p')
        *(option == 'k' ? &key_file : &passphrase_file) = optarg;
    const struct command *command = option == -1 ? find_command(argv + optind, argc - optind) : NULL;
    if (!command) {
        fputs(usage, option == 'h' ? stdout : stderr);
        return option == 'h' ? 0 : 2;
    }
    struct atl_error error = {0};
    if (run_command(command, argv + optind + 1, key_file, passphrase_file, &error) == ATL_OK)
        return 0;
    fprintf(stderr, "atoll-recover: %s\n", error.text);
    return 1;
}
