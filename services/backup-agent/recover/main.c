/* atoll-recover reads backups from the folder of a store. It needs no service and no network. */
/* Security of recover. User: the caller. Outside input: backups. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/fs.h"
#include "recover.h"

static const char usage[] =
    "usage: atoll-recover [--key FILE]... [--passphrase-file FILE] COMMAND STORE ...\n"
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

constexpr int KEYS_MAX = 1024;
constexpr int KEY_FILE_BYTES_MAX = 1 << 20;

struct secrets {
    const char *key_files[KEYS_MAX];
    size_t key_file_count;
    const char *passphrase_file;
};

static void wipe_keys(struct backup_recover *recover)
{
    for (size_t i = 0; i < recover->key_count; i++)
        atl_pbs_key_done(&recover->keys[i]);
    free(recover->keys);
}

static enum atl_code add_key(const char *text, void *user, struct atl_error *err)
{
    struct backup_recover *recover = user;
    if (recover->key_count == KEYS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "--key gives more than %d keys", KEYS_MAX);
    enum atl_code code =
        atl_pbs_key_from_text(text, recover->passphrase, &recover->keys[recover->key_count], err);
    recover->key_count += code == ATL_OK;
    return code;
}

static enum atl_code read_keys(struct backup_recover *recover, const char *path, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error cause = {0};
    ATL_TRY(atl_fs_read(path, KEY_FILE_BYTES_MAX, NULL, &text, err));
    enum atl_code code = atl_pbs_key_texts_each(text.data, add_key, recover, &cause);
    explicit_bzero(text.data, text.length);
    return code == ATL_OK ? ATL_OK : atl_fail_at(err, code, NULL, path, cause.text, cause.coding);
}

static enum atl_code run_command(const struct command *command, char **operands,
                                 const struct secrets *secrets, struct atl_error *err)
{
    char passphrase[1024] = "";
    ATL_CLEANUP(wipe_keys)
    struct backup_recover recover = {.store = operands[0],
                                     .keys = atl_alloc0(KEYS_MAX * sizeof *recover.keys),
                                     .passphrase = secrets->passphrase_file ? passphrase : NULL,
                                     .operands = operands + 1};
    enum atl_code code = ATL_OK;
    if (secrets->passphrase_file)
        code = atl_fs_read_text(secrets->passphrase_file, passphrase, sizeof passphrase, NULL, err);
    passphrase[strcspn(passphrase, "\n")] = '\0';
    for (size_t i = 0; code == ATL_OK && i < secrets->key_file_count; i++)
        code = read_keys(&recover, secrets->key_files[i], err);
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
    struct secrets secrets = {0};
    int option = 0;
    while ((option = getopt_long(argc, argv, "h", options, NULL)) == 'p' ||
           (option == 'k' && secrets.key_file_count < KEYS_MAX))
        *(option == 'k' ? &secrets.key_files[secrets.key_file_count++] : &secrets.passphrase_file) = optarg;
    const struct command *command = option == -1 ? find_command(argv + optind, argc - optind) : NULL;
    if (!command) {
        fputs(usage, option == 'h' ? stdout : stderr);
        return option == 'h' ? 0 : 2;
    }
    struct atl_error error = {0};
    enum atl_code code = run_command(command, argv + optind + 1, &secrets, &error);
    if (code == ATL_OK)
        return 0;
    const bool lacks_passphrase = code == ATL_E_UNAUTHENTICATED && !secrets.passphrase_file;
    fprintf(stderr, "atoll-recover: %s%s\n", error.text,
            lacks_passphrase ? "; put it into a file and add --passphrase-file FILE" : "");
    return 1;
}
