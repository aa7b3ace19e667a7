/* `pvecm keygen`. */
#include <fcntl.h>
#include <string.h>

#include "cli.h"
#include "io/fs.h"
#include "io/random.h"

enum atl_code cli_write_corosync_key(const char *path, struct atl_error *err)
{
    uint8_t key[256];
    atl_random_bytes_or_abort(key, sizeof key);
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_EXCL, .mode = 0400, .sync = true};
    enum atl_code code = atl_fs_write(path, key, sizeof key, &options, err);
    explicit_bzero(key, sizeof key);
    return code;
}
