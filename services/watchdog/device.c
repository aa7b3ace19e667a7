/* Watchdog devices. */
#include "device.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/text.h"

#define SIMULATED "unix:"
#define IDENTITY  "identity:"

const char *watchdog_class = "/sys/class/watchdog";

static enum atl_code write_byte(int fd, char byte, struct atl_error *err)
{
    if (write(fd, &byte, 1) != 1)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write to the watchdog: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code feed_device(int fd, struct atl_error *err)
{
    return write_byte(fd, '\0', err);
}

/* --- Linux --- */

static const struct atl_fs_read_options start_only = {.truncate = true};

static bool is_named(const char *device, const char *name)
{
    char text[128] = "";
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s/identity", watchdog_class, device);
    return atl_fs_read_text(path, text, sizeof text, &start_only, NULL) == ATL_OK && text[0] != '\0' &&
           atl_text_begins(text, name);
}

/* Finds a device by its identity, because device numbers may change between boots. */
static char *find_named(const char *name, struct atl_error *err)
{
    char *found = NULL;
    DIR *folder = opendir(watchdog_class);
    const struct dirent *entry = NULL;
    while (folder != NULL && found == NULL && (entry = readdir(folder)) != NULL)
        if (entry->d_name[0] != '.' && is_named(entry->d_name, name))
            found = atl_format("/dev/%s", entry->d_name);
    if (folder != NULL)
        (void)closedir(folder);
    if (found == NULL)
        (void)atl_fail(err, ATL_E_ABSENT, NULL, "no watchdog has an identity that begins with '%s'", name);
    return found;
}

/* /dev/watchdog is the same device as watchdog0. */
static bool has_no_way_out(const char *path)
{
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    ATL_FREE_AT_EXIT char *file =
        atl_format("%s/%s/nowayout", watchdog_class, strcmp(name, "watchdog") == 0 ? "watchdog0" : name);
    char value[2];
    (void)atl_fs_read_text(file, value, sizeof value, &start_only, NULL); /* empty on failure */
    return value[0] == '1';
}

/* Checks the device without opening it, because opening a watchdog starts it. */
static enum atl_code check_path(const char *path, struct atl_error *err)
{
    if (access(path, F_OK) != 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s: %s; modprobe softdog creates one", path,
                        strerror(errno));
    if (has_no_way_out(path))
        return atl_fail(err, ATL_E_STATE, NULL, "%s cannot be stopped: load its driver with nowayout=0",
                        path);
    return ATL_OK;
}

static enum atl_code linux_check(const char *path, struct atl_error *err)
{
    if (!atl_text_begins(path, IDENTITY))
        return check_path(path, err);
    ATL_FREE_AT_EXIT char *found = find_named(path + strlen(IDENTITY), err);
    return found == NULL ? ATL_E_ABSENT : check_path(found, err);
}

static void stop_and_close(int fd)
{
    struct atl_error ignored = {0};
    (void)write_byte(fd, 'V', &ignored);
    (void)close(fd);
}

static enum atl_code open_path(const char *path, uint32_t timeout_ms, int *ret_fd, uint32_t *ret_timeout_ms,
                               struct atl_error *err)
{
    int seconds = (int)(timeout_ms / 1000);
    if (seconds < 1)
        return atl_fail(
            err, ATL_E_INVALID, NULL,
            "a watchdog counts whole seconds: %u ms is too short, set a longer tick (docs/guides/ha.md)",
            timeout_ms);
    ATL_TRY(check_path(path, err));
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: %s", path, strerror(errno));
    int requested = seconds;
    if (ioctl(fd, WDIOC_SETTIMEOUT, &seconds) != 0 && ioctl(fd, WDIOC_GETTIMEOUT, &seconds) != 0)
        seconds = 0;
    if (seconds < 1 || seconds > requested) {
        stop_and_close(fd);
        return atl_fail(err, ATL_E_INVALID, NULL, "%s has a timeout of %d s, which cannot be set to %d s",
                        path, seconds, requested);
    }
    *ret_fd = fd;
    *ret_timeout_ms = (uint32_t)seconds * 1000;
    return ATL_OK;
}

static enum atl_code linux_open(const char *path, uint32_t timeout_ms, int *ret_fd, uint32_t *ret_timeout_ms,
                                struct atl_error *err)
{
    if (!atl_text_begins(path, IDENTITY))
        return open_path(path, timeout_ms, ret_fd, ret_timeout_ms, err);
    ATL_FREE_AT_EXIT char *found = find_named(path + strlen(IDENTITY), err);
    return found == NULL ? ATL_E_ABSENT : open_path(found, timeout_ms, ret_fd, ret_timeout_ms, err);
}

static enum atl_code linux_disarm(int fd, struct atl_error *err)
{
    struct watchdog_info info = {0};
    bool stops = ioctl(fd, WDIOC_GETSUPPORT, &info) == 0 && (info.options & WDIOF_MAGICCLOSE) != 0;
    if (!stops)
        return atl_fail(err, ATL_E_STATE, NULL, "this watchdog cannot be stopped once it runs");
    ATL_TRY(write_byte(fd, 'V', err));
    (void)close(fd);
    return ATL_OK;
}

/* --- simulated --- */

static enum atl_code simulated_check(const char *path, struct atl_error *err)
{
    (void)path;
    (void)err; /* errors show when it is armed */
    return ATL_OK;
}

static enum atl_code simulated_open(const char *path, uint32_t timeout_ms, int *ret_fd,
                                    uint32_t *ret_timeout_ms, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!atl_copy(address.sun_path, sizeof address.sun_path, path + strlen(SIMULATED)))
        return atl_fail(err, ATL_E_INVALID, NULL, "socket path '%s' is too long", path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a socket: %s", strerror(errno));
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        dprintf(fd, "%" PRIu32 "\n", timeout_ms) < 0) {
        enum atl_code code = atl_fail(err, ATL_E_IO, NULL, "%s: %s", path, strerror(errno));
        (void)close(fd);
        return code;
    }
    *ret_fd = fd;
    *ret_timeout_ms = timeout_ms;
    return ATL_OK;
}

static enum atl_code simulated_disarm(int fd, struct atl_error *err)
{
    ATL_TRY(write_byte(fd, 'V', err));
    (void)close(fd);
    return ATL_OK;
}

static const struct watchdog_driver linux_driver = {"linux", linux_check, linux_open, feed_device,
                                                    linux_disarm};
static const struct watchdog_driver simulated_driver = {"simulated", simulated_check, simulated_open,
                                                        feed_device, simulated_disarm};

const struct watchdog_driver *watchdog_driver_of(const char *path)
{
    return atl_text_begins(path, SIMULATED) ? &simulated_driver : &linux_driver;
}
