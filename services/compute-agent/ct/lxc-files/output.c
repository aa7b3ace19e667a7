/* Writes the settings and the files of a container to the stream, and counts their bytes. */
#include <string.h>
#include <time.h>

#include "ct/lxc-files/files.h"

static void on_progress(size_t size, void *user)
{
    compute_ct_meter_add(user, size);
}

enum atl_code compute_ct_output_add(struct compute_ct_output *output, const struct atl_pxar_entry *entry,
                                    const struct atl_file_content *content, struct atl_error *err)
{
    output->meter.done_bytes += entry->is_reference ? entry->size : 0;
    compute_ct_meter_add(&output->meter, 0);
    return atl_file_writer_add(&output->writer, entry, content, err);
}

static enum atl_code add_text(struct compute_ct_output *output, const char *path, const char *text,
                              struct atl_error *err)
{
    const struct atl_pxar_entry entry = {
        .path = path, .kind = ATL_PXAR_FILE, .mode = 0644, .mtime_s = time(NULL), .size = strlen(text)};
    return atl_file_writer_add_text(&output->writer, &entry, text, err);
}

enum atl_code compute_ct_output_init(struct compute_ct_output *output, const Atoll__Lxc__V1__FilesSpec *spec,
                                     struct atl_error *err)
{
    output->meter = (struct compute_ct_meter){.label = "saving", .limit_kib_s = spec->limit_kib_s};
    atl_file_writer_init(&output->writer, COMPUTE_CT_STREAM_FD, spec->pxar);
    output->writer.on_progress = on_progress;
    output->writer.user = &output->meter;
    if (spec->pxar)
        return ATL_OK;
    ATL_TRY(add_text(output, ATL_TAR_CONFIG, spec->config ?: "", err));
    return spec->firewall != NULL ? add_text(output, ATL_TAR_FIREWALL, spec->firewall, err) : ATL_OK;
}

void compute_ct_output_done(struct compute_ct_output *output)
{
    atl_file_writer_done(&output->writer);
}
