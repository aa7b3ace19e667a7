/* Watchdog devices. */
#include "device.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/text.h"

#define SIMULATED "unix:"
#define IDENTITY  "identity:"
#define IPMI      "IPMI"

constexpr int TIMEOUT_MAX_S = 128; /* some devices count minutes, and some count powers of two */

const char *watchdog_class = "/sys/class/watchdog";

static enum atl_code write_byte(int fd, char byte, struct atl_error *err)
{
    if (write(fd, &byte, 1) != 1)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write to the watchdog: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code feed_device(const struct watchdog_device *device, struct atl_error *err)
{
    return write_byte(device->fd, '\0', err);
}

static enum atl_code close_with_magic(struct watchdog_device *device, struct atl_error *err)
{
    ATL_TRY(write_byte(device->fd, 'V', err));
    (void)close(device->fd);
    device->fd = -1;
    return ATL_OK;
}

/* --- Linux --- */

struct attribute {
    char text[64]; /* empty if the file cannot be read */
};

static struct attribute read_file(const char *top, const char *folder, const char *name)
{
    static const struct atl_fs_read_options start_only = {.truncate = true};
    struct attribute value = {""};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s/%s", top, folder, name);
    (void)atl_fs_read_text(path, value.text, sizeof value.text, &start_only, NULL);
    return value;
}

static struct attribute read_attribute(const char *device, const char *name)
{
    return read_file(watchdog_class, device, name);
}

static struct attribute read_ipmi_parameter(const char *name)
{
    return read_file("/sys/module/ipmi_watchdog", "parameters", name);
}

/* ipmi_watchdog has no folder in the class. It gets /dev/watchdog only if no driver has become watchdog0. */
static bool is_first_device_ipmi(void)
{
    return read_attribute("watchdog0", "identity").text[0] == '\0' &&
           read_ipmi_parameter("nowayout").text[0] != '\0';
}

/* Finds a device by its identity, because device numbers may change between boots. */
static char *find_named(const char *name, struct atl_error *err)
{
    char *found = atl_text_begins(IPMI, name) && is_first_device_ipmi() ? atl_strdup("/dev/watchdog") : NULL;
    DIR *folder = opendir(watchdog_class);
    const struct dirent *entry = NULL;
    while (folder != NULL && found == NULL && (entry = readdir(folder)) != NULL) {
        const struct attribute identity = read_attribute(entry->d_name, "identity");
        if (identity.text[0] != '\0' && atl_text_begins(identity.text, name))
            found = atl_format("/dev/%s", entry->d_name);
    }
    if (folder != NULL)
        (void)closedir(folder);
    if (found == NULL)
        (void)atl_fail(err, ATL_E_ABSENT, NULL, "no watchdog has an identity that begins with '%s'", name);
    return found;
}

/* Returns the path of the device without symbolic links, or NULL. */
static char *find_device(const char *path, struct atl_error *err)
{
    if (atl_text_begins(path, IDENTITY))
        return find_named(path + strlen(IDENTITY), err);
    char *found = realpath(path, NULL);
    if (found == NULL)
        (void)atl_fail(err, ATL_E_ABSENT, NULL, "%s: %s; modprobe softdog creates one", path,
                       strerror(errno));
    return found;
}

static bool has_no_way_out(const struct attribute nowayout)
{
    return nowayout.text[0] == '1' || nowayout.text[0] == 'Y';
}

/* Checks the device without opening it, because opening a watchdog starts it. */
static enum atl_code check_path(const char *path, struct atl_error *err)
{
    const char *name = strrchr(path, '/') + 1;
    const bool is_first = strcmp(name, "watchdog") == 0;
    const bool is_ipmi = is_first && is_first_device_ipmi();
    if (has_no_way_out(is_ipmi ? read_ipmi_parameter("nowayout")
                               : read_attribute(is_first ? "watchdog0" : name, "nowayout")))
        return atl_fail(err, ATL_E_STATE, NULL, "%s cannot be stopped: load its driver with nowayout=0",
                        path);
    if (is_ipmi && atl_text_begins(read_ipmi_parameter("action").text, "none"))
        return atl_fail(err, ATL_E_STATE, NULL, "%s resets nothing: load ipmi_watchdog with action=reset",
                        path);
    return ATL_OK;
}

static enum atl_code linux_check(const char *path, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *found = find_device(path, err);
    return found == NULL ? ATL_E_ABSENT : check_path(found, err);
}

static enum atl_code linux_open(const char *path, struct watchdog_device *device, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *found = find_device(path, err);
    if (found == NULL)
        return ATL_E_ABSENT;
    device->fd = open(found, O_WRONLY | O_CLOEXEC);
    if (device->fd < 0 && errno == EBUSY)
        return atl_fail(err, ATL_E_IO, NULL, "another program uses %s", found);
    if (device->fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: %s", found, strerror(errno));
    return ATL_OK;
}

/* Returns the timeout in seconds, or 0. A driver may round it, and some have a fixed one. */
static int set_shortest_timeout(int fd, int least_s)
{
    for (int asked_s = least_s; asked_s <= TIMEOUT_MAX_S; asked_s++) {
        int seconds = asked_s;
        if (ioctl(fd, WDIOC_SETTIMEOUT, &seconds) == 0 && seconds >= least_s)
            return seconds;
    }
    int fixed_s = 0;
    return ioctl(fd, WDIOC_GETTIMEOUT, &fixed_s) == 0 && fixed_s >= least_s ? fixed_s : 0;
}

/* Intel's iTCO resets at its second expiry. So may any device that is not listed here. */
static uint32_t count_expiries(const char *name)
{
    static const char *const punctual[] = {"Software Watchdog", "i6300ESB timer", IPMI};
    for (size_t i = 0; i < ATL_COUNT(punctual); i++)
        if (strcmp(name, punctual[i]) == 0)
            return 1;
    return 2;
}

static enum atl_code linux_start(struct watchdog_device *device, uint32_t timeout_ms, struct atl_error *err)
{
    struct watchdog_info info = {0};
    if (ioctl(device->fd, WDIOC_GETSUPPORT, &info) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the device is not a watchdog: %s", strerror(errno));
    (void)snprintf(device->name, sizeof device->name, "%.*s", (int)sizeof info.identity - 1, info.identity);
    /* ipmi_watchdog obeys the magic close, but does not announce it. */
    if ((info.options & WDIOF_MAGICCLOSE) == 0 && strcmp(device->name, IPMI) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s would stop when atoll-watchdog dies", device->name);
    const int least_s = (int)(timeout_ms / 1000 + (timeout_ms % 1000 != 0));
    const int seconds = set_shortest_timeout(device->fd, least_s);
    if (seconds < 1)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s accepts no timeout of %d s or more", device->name,
                        least_s);
    device->timeout_ms = (uint32_t)seconds * 1000;
    device->reset_ms = device->timeout_ms * count_expiries(device->name);
    return feed_device(device, err); /* ipmi_watchdog starts only at the first feed */
}

/* A close reports no failure, so the ioctl comes first. Only some old drivers lack it. */
static enum atl_code linux_stop(struct watchdog_device *device, struct atl_error *err)
{
    int option = WDIOS_DISABLECARD;
    if (ioctl(device->fd, WDIOC_SETOPTIONS, &option) != 0 && errno != ENOTTY)
        return atl_fail(err, ATL_E_STATE, NULL, "the watchdog cannot be stopped: %s", strerror(errno));
    return close_with_magic(device, err);
}

/* --- simulated --- */

static enum atl_code simulated_check(const char *, struct atl_error *err)
{
    (void)err; /* errors show when it is armed */
    return ATL_OK;
}

static enum atl_code simulated_open(const char *path, struct watchdog_device *device, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (!atl_copy(address.sun_path, sizeof address.sun_path, path + strlen(SIMULATED)))
        return atl_fail(err, ATL_E_INVALID, NULL, "socket path '%s' is too long", path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a socket: %s", strerror(errno));
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) != 0) {
        enum atl_code code = atl_fail(err, ATL_E_IO, NULL, "%s: %s", path, strerror(errno));
        (void)close(fd);
        return code;
    }
    device->fd = fd;
    return ATL_OK;
}

static enum atl_code simulated_start(struct watchdog_device *device, uint32_t timeout_ms,
                                     struct atl_error *err)
{
    if (dprintf(device->fd, "%" PRIu32 "\n", timeout_ms) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write to the watchdog: %s", strerror(errno));
    device->timeout_ms = device->reset_ms = timeout_ms;
    (void)atl_copy(device->name, sizeof device->name, "simulated");
    return ATL_OK;
}

static const struct watchdog_driver linux_driver = {.needs_proof = true,
                                                    .check = linux_check,
                                                    .open = linux_open,
                                                    .start = linux_start,
                                                    .feed = feed_device,
                                                    .stop = linux_stop};
static const struct watchdog_driver simulated_driver = {.check = simulated_check,
                                                        .open = simulated_open,
                                                        .start = simulated_start,
                                                        .feed = feed_device,
                                                        .stop = close_with_magic};

const struct watchdog_driver *watchdog_driver_of(const char *path)
{
    return atl_text_begins(path, SIMULATED) ? &simulated_driver : &linux_driver;
}
