/* Simulated guests: state files in a folder, plus a range of generated guests. */
#include "tests/fakes/fake_guests.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/array.h"

constexpr int LINE = 128;
constexpr int FAULTS = 4096;

/* Reads the start of a file. Returns false if the file is missing or unreadable. */
static bool read_text(const char *path, char *text, size_t size)
{
    const struct atl_fs_read_options options = {.truncate = true};
    return atl_fs_read_text(path, text, size, &options, NULL) == ATL_OK;
}

/* Replaces the file atomically, because other processes read it concurrently. */
static enum atl_code write_text(const char *path, const char *text, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s.%d", path, (int)getpid());
    const struct atl_fs_replace_options options = {.temporary = temporary, .mode = 0640};
    return atl_fs_replace(path, text, strlen(text), &options, err);
}

static char *guest_path(const struct compute_fakes *fakes, uint32_t vmid)
{
    return atl_format("%s/%" PRIu32, fakes->folder, vmid);
}

enum atl_code compute_fakes_create(const char *folder, uint32_t first, uint32_t count,
                                   struct compute_fakes *ret_fakes, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/made-up", folder);
    ATL_FREE_AT_EXIT char *text =
        atl_format("%" PRIu32 " %" PRIu32 " %" PRId64 "\n", first, count, (int64_t)time(NULL));
    if (mkdir(folder, 0750) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", folder, strerror(errno));
    ATL_TRY(write_text(path, text, err));
    return compute_fakes_open(folder, ret_fakes, err);
}

enum atl_code compute_fakes_open(const char *folder, struct compute_fakes *ret_fakes, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/made-up", folder);
    char text[LINE];
    struct compute_fakes fakes = {0};
    if (!read_text(path, text, sizeof text) ||
        sscanf(text, "%" SCNu32 " %" SCNu32 " %" SCNd64, &fakes.first, &fakes.count, &fakes.begun) != 3)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the range of simulated guests from '%s'", path);
    fakes.folder = atl_strdup(folder);
    *ret_fakes = fakes;
    return ATL_OK;
}

void compute_fakes_done(struct compute_fakes *fakes)
{
    free(fakes->folder);
    fakes->folder = NULL;
}

static bool is_generated(const struct compute_fakes *fakes, uint32_t vmid)
{
    return vmid >= fakes->first && vmid - fakes->first < fakes->count;
}

static struct compute_fake generate_guest(const struct compute_fakes *fakes, uint32_t vmid)
{
    return (struct compute_fake){.vmid = vmid, .state = COMPUTE_RUNNING, .started = fakes->begun};
}

static struct compute_fake parse_guest(uint32_t vmid, const char *text)
{
    char word[16] = "";
    struct compute_fake fake = {.vmid = vmid};
    (void)sscanf(text, "%15s %" SCNd64 " %" SCNu64, word, &fake.started,
                 &fake.memory); /* missing fields stay 0 */
    for (enum compute_state state = COMPUTE_STOPPED; state < COMPUTE_STATES; state++)
        if (strcmp(word, compute_state_to_text(state)) == 0)
            fake.state = state;
    return fake;
}

struct compute_fake compute_fakes_get(const struct compute_fakes *fakes, uint32_t vmid)
{
    ATL_FREE_AT_EXIT char *path = guest_path(fakes, vmid);
    char text[LINE];
    if (read_text(path, text, sizeof text))
        return parse_guest(vmid, text);
    if (is_generated(fakes, vmid))
        return generate_guest(fakes, vmid);
    return (struct compute_fake){.vmid = vmid, .state = COMPUTE_STOPPED};
}

enum atl_code compute_fakes_save(const struct compute_fakes *fakes, const struct compute_fake *fake,
                                 struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = guest_path(fakes, fake->vmid);
    if (fake->state == COMPUTE_STOPPED && !is_generated(fakes, fake->vmid)) {
        if (unlink(path) != 0 && errno != ENOENT)
            return atl_fail(err, ATL_E_IO, NULL, "cannot remove '%s': %s", path, strerror(errno));
        return ATL_OK;
    }
    ATL_FREE_AT_EXIT char *text = atl_format("%s %" PRId64 " %" PRIu64 "\n",
                                             compute_state_to_text(fake->state), fake->started, fake->memory);
    return write_text(path, text, err);
}

enum atl_code compute_fakes_fault(const struct compute_fakes *fakes, const char *action, uint32_t vmid,
                                  struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/faults", fakes->folder);
    char text[FAULTS];
    char id[16];
    if (!read_text(path, text, sizeof text))
        return ATL_OK;
    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    char *rest = text;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n")) {
        const char *word = strsep(&line, " ");
        const char *target_id = line != NULL ? strsep(&line, " ") : NULL;
        if (line != NULL && strcmp(word, action) == 0 &&
            (strcmp(target_id, "*") == 0 || strcmp(target_id, id) == 0))
            return atl_fail(err, ATL_E_STATE, NULL, "%s", line);
    }
    return ATL_OK;
}

static int by_vmid(const void *a, const void *b)
{
    const struct compute_fake *left = a;
    const struct compute_fake *right = b;
    return ATL_COMPARE(left->vmid, right->vmid);
}

/* Lists the guests that have a state file, including stopped guests. */
static enum atl_code list_files(const struct compute_fakes *fakes, struct atl_arena *arena,
                                struct compute_fake **ret_rows, size_t *ret_count, struct atl_error *err)
{
    struct compute_fake *rows = NULL;
    size_t count = 0;
    size_t capacity = 0;
    DIR *folder = opendir(fakes->folder);
    if (folder == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", fakes->folder, strerror(errno));
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        char *end = NULL;
        unsigned long vmid = strtoul(entry->d_name, &end, 10);
        if (vmid == 0 || vmid > UINT32_MAX || *end != '\0')
            continue;
        ATL_APPEND(arena, rows, count, &capacity, compute_fakes_get(fakes, (uint32_t)vmid));
    }
    (void)closedir(folder); /* read-only */
    if (count > 1)
        qsort(rows, count, sizeof *rows, by_vmid);
    *ret_rows = rows;
    *ret_count = count;
    return ATL_OK;
}

enum atl_code compute_fakes_list(const struct compute_fakes *fakes, struct atl_arena *arena,
                                 struct compute_fake **ret_rows, size_t *ret_count, struct atl_error *err)
{
    struct compute_fake *files = NULL;
    size_t file_count = 0;
    ATL_TRY(list_files(fakes, arena, &files, &file_count, err));
    struct compute_fake *rows = atl_arena_array(arena, struct compute_fake, file_count + fakes->count + 1);
    size_t count = 0;
    size_t at = 0;
    uint32_t next = fakes->first;
    while (at < file_count ||
           next - fakes->first < fakes->count) { /* merge; a file overrides a generated guest */
        bool more = next - fakes->first < fakes->count;
        bool file = at < file_count && (!more || files[at].vmid <= next);
        struct compute_fake row = file ? files[at++] : generate_guest(fakes, next);
        if (more && row.vmid == next)
            next++;
        if (row.state != COMPUTE_STOPPED)
            rows[count++] = row;
    }
    *ret_rows = rows;
    *ret_count = count;
    return ATL_OK;
}
