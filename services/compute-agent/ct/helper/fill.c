/* Fills the file system of a new container; see fill.h and ct/lxc-unpack/main.c. */
#include "ct/helper/fill.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <unistd.h>

#include "core/ct/helper_spec.h"
#include "core/ct/setup.h"
#include "io/fs.h"

struct unpack_op {
    const Atoll__Lxc__V1__UnpackSpec *spec;
    const struct compute_ct_zone *zone;
    compute_ct_extract_fn *extract;
    int fd; /* the archive; descriptor 4 inside the sandbox */
};

static const char *detect_ostype(void)
{
    size_t size = 0;
    const char *path = compute_ct_file_exists("/etc/os-release") ? "/etc/os-release" : "/usr/lib/os-release";
    ATL_FREE_AT_EXIT char *release = compute_ct_file_read(path, COMPUTE_CT_FILE_BYTES, &size);
    ATL_FREE_AT_EXIT char *lsb = compute_ct_file_read("/etc/lsb-release", COMPUTE_CT_FILE_BYTES, &size);
    return compute_ct_setup_ostype(release ?: "", lsb ?: "", compute_ct_file_exists);
}

/* The files to write depend on the OS type, which is detected from the template unless it is configured. */
static enum atl_code configure_guest(Atoll__Lxc__V1__Setup *setup, struct atl_error *err)
{
    const char *known = setup->ostype[0] != '\0' ? setup->ostype : detect_ostype();
    ATL_FREE_AT_EXIT char *ostype = atl_strdup(known ?: "unmanaged");
    if (known == NULL)
        (void)printf("undetected \n");
    (void)printf("ostype %s\n", ostype);
    char *given = setup->ostype;
    setup->ostype = ostype;
    enum atl_code code = compute_ct_setup_apply(setup, err);
    setup->ostype = given;
    return code;
}

static bool has_files(const char *path)
{
    DIR *folder = opendir(path);
    if (folder == NULL)
        return false;
    int count = 0; /* with "." and ".." */
    while (count < 3 && readdir(folder) != NULL)
        count++;
    (void)closedir(folder);
    return count == 3;
}

static enum atl_code unpack_in_sandbox(void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct unpack_op *unpack_op = user;
    Atoll__Lxc__V1__Setup *setup = unpack_op->spec->setup;
    const char *settings = NULL;
    enum atl_code code =
        unpack_op->fd >= 0 ? unpack_op->extract(unpack_op->spec, &arena, &settings, err) : ATL_OK;
    if (code == ATL_OK && setup != NULL) {
        setup->has_application = setup->application = setup->application || settings != NULL;
        compute_ct_zone_apply(unpack_op->zone);
        code = configure_guest(setup, err);
    }
    if (settings != NULL)
        (void)printf("image %s\n", settings);
    for (size_t i = 0; i < unpack_op->spec->n_covered; i++)
        if (has_files(unpack_op->spec->covered[i]))
            (void)printf("covers %zu \n", i);
    (void)fflush(stdout); /* progress only */
    return code;
}

static enum atl_code fill_and_sync(const char *root, struct unpack_op *unpack_op, struct atl_error *err)
{
    const Atoll__Lxc__V1__UnpackSpec *spec = unpack_op->spec;
    ATL_CLOSE_AT_EXIT int folder = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ATL_TRY(compute_ct_sandbox_run(root, spec->map, unpack_op->fd, unpack_in_sandbox, unpack_op, err));
    ATL_TRY(compute_ct_renew_host_keys(spec, root, err));
    if (folder < 0 || syncfs(folder) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot sync the volume: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code unpack_from_file(const char *path, compute_ct_extract_fn *extract, struct atl_error *err)
{
    size_t size = 0;
    ATL_FREE_AT_EXIT uint8_t *bytes = compute_ct_file_read(path, COMPUTE_CT_SPEC_BYTES_MAX, &size);
    Atoll__Lxc__V1__UnpackSpec *spec =
        bytes != NULL ? atoll__lxc__v1__unpack_spec__unpack(NULL, size, bytes) : NULL;
    if (spec == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid unpack specification", path);
    atl_assert(extract != NULL || spec->archive[0] == '\0');
    COMPUTE_CT_ZONE_AT_EXIT struct compute_ct_zone zone;
    compute_ct_zone_init(&zone, spec->setup);
    struct unpack_op unpack_op = {
        .spec = spec, .zone = &zone, .extract = extract, .fd = open(spec->archive, O_RDONLY | O_CLOEXEC)};
    enum atl_code code = ATL_OK;
    if (unpack_op.fd < 0 && spec->archive[0] != '\0')
        code = atl_fail(err, ATL_E_ABSENT, "ostemplate", "cannot open the template '%s': %s", spec->archive,
                        strerror(errno));
    if (code == ATL_OK)
        code = compute_ct_mounts_isolate(err);
    if (code == ATL_OK)
        code = compute_ct_mount_volumes(spec->folder, spec->mount, spec->n_mount, spec->map, err);
    ATL_FREE_AT_EXIT char *root = atl_format("%s/rootfs", spec->folder);
    if (code == ATL_OK)
        code = fill_and_sync(root, &unpack_op, err);
    if (unpack_op.fd >= 0)
        (void)close(unpack_op.fd); /* read-only */
    atoll__lxc__v1__unpack_spec__free_unpacked(spec, NULL);
    return code;
}

int compute_ct_fill_main(int argc, char **argv, compute_ct_extract_fn *extract)
{
    struct atl_error error = {0};
    (void)umask(022);
    if (argc != 2) {
        (void)fprintf(stderr, "usage: %s SPEC_FILE\n", argv[0]);
        return 2;
    }
    if (unpack_from_file(argv[1], extract, &error) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "%s\n", error.text);
    return 1;
}
