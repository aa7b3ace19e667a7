/*
 * atoll-import: parses OVA and OVF files, and talks to ESXi hosts. It reads a ReaderJob from its standard
 * input, and writes a ReaderResult to its standard output (proto/atoll/storage/v1/import.proto).
 *
 * Archives and servers are untrusted. So the program first becomes the user nobody, without capabilities.
 */
/* Security of import. User: nobody. Outside input: OVA and OVF files; answers of ESXi hosts. */
#include <errno.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/import.msg.h"
#include "io/fs.h"
#include "io/nobody.h"
#include "machines/reader.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"

constexpr int JOB_MAX_BYTES = 1 << 20;

void importer_reader_exit(struct importer_reader *reader, const struct atl_error *error)
{
    Atoll__Storage__V1__ReaderResult *result = &reader->result;
    importer_reader_logout(reader);
    if (error->code != ATL_OK) {
        *result = pb_storage_reader_result();
        result->code = error->code;
        pb_storage_reader_result_set_error(result, error->text);
        pb_storage_reader_result_set_field(result, error->field);
    }

    const ProtobufCBinaryData packed = atl_pack(&result->base, &reader->arena);
    _exit(atl_write_all(STDOUT_FILENO, packed.data, packed.len)
              ? 0
              : 1); /* a leak check would have to trace this process */
}

static enum atl_code run_job(struct importer_reader *reader, struct atl_error *err)
{
    static const struct {
        const char *name;
        importer_reader_verb_fn *fn;
        bool needs_server;
        size_t files_min;
    } verbs[] = {{"ova", importer_reader_ova, false, 0},      {"ovf", importer_reader_ovf, false, 0},
                 {"status", importer_reader_status, true, 0}, {"login", importer_reader_login, true, 0},
                 {"list", importer_reader_list, true, 0},     {"machine", importer_reader_machine, true, 1},
                 {"disks", importer_reader_disks, true, 1},   {"serve", importer_reader_serve, true, 1}};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    if (!atl_become_nobody())
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import cannot give up its privileges: %s",
                        strerror(errno));

    if (atl_fs_read_fd(STDIN_FILENO, JOB_MAX_BYTES, &input))
        reader->job =
            (const void *)atl_unpack(&atl_msg_storage_v1_ReaderJob, input.data, input.length, &reader->arena);

    const Atoll__Storage__V1__ReaderJob *job = reader->job;
    for (size_t i = 0; job != NULL && i < ATL_COUNT(verbs); i++)
        if (strcmp(verbs[i].name, job->verb) == 0 && verbs[i].needs_server == (job->server != NULL) &&
            job->n_files >= verbs[i].files_min)
            return verbs[i].fn(reader, err);
    return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import cannot read its job");
}

int main(int argc, char **argv)
{
    static struct importer_reader reader;
    struct atl_error err = {0};
    if (argc != 1) {
        (void)fprintf(stderr, "%s takes no arguments; only the services of Atoll run it\n", argv[0]);
        return 2;
    }

    (void)signal(SIGPIPE, SIG_IGN);
    (void)setlocale(LC_CTYPE, "C.UTF-8"); /* libarchive converts the names of members to it */
    reader.result = pb_storage_reader_result();
    if (run_job(&reader, &err) == ATL_OK)
        err.code = ATL_OK;
    importer_reader_exit(&reader, &err);
}
