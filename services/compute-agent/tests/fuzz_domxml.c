/* Any guest configuration produces well-formed XML. */
#include <libxml/parser.h>

#include "core/vm/config.h"
#include "core/vm/domxml.h"
#include "core/vm/update.h"
#include "io/xml_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    if (size > 65536)
        return 0;
    char *text = atl_arena_strndup(&arena, (const char *)data, size);
    if (compute_file_read(text, size, &arena, &file, NULL) != ATL_OK)
        return 0;
    const struct compute_volume volumes[] = {
        {.name = "scsi0", .path = "/srv/a.qcow2", .format = "qcow2", .shared = size % 3 == 0},
        {.name = "ide2", .path = "/srv/b'<.iso", .format = "raw", .no_direct = true}};
    const struct compute_machine machine = {.accel = size % 2 == 0 ? "kvm" : "tcg",
                                            .emulator = "/usr/bin/qemu-system-x86_64",
                                            .run_dir = "/run/atoll/qemu/100",
                                            .volumes = volumes,
                                            .volume_count = 2};
    const struct compute_guest guest = {
        .vmid = 100, .config = file.main->config, .machine = &machine, .arena = &arena};
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    compute_domain_xml(&guest, &xml);
    xmlDocPtr document =
        xmlReadMemory(xml.out.data, (int)xml.out.length, "domain.xml", NULL,
                      XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING | XML_PARSE_HUGE);
    atl_assert(document != NULL);
    xmlFreeDoc(document);
    struct compute_update_plan plan = {0};
    const struct atl_xml *domain = atl_xml_of(text, &arena) ?: atl_xml_of(xml.out.data, &arena);
    (void)compute_domain_boot(domain, "net0");
    (void)compute_released(compute_unplugging(&file), domain, &arena);
    atl_assert(compute_domain_same(file.main->config, file.main->config, NULL));
    compute_pending_apply(&file, 100, &plan);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    compute_file_write(&file, &out);
    return 0;
}
