/* Crash points for tests; see crash.h. */
#include "guest/crash.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "pure/text.h"

void compute_crash_at_step(const struct atl_task *task, const char *name)
{
    char text[512] = "";
    ATL_FREE_AT_EXIT char *path = atl_format("%s/compute-agent/crash-at", atl_task_state_dir(task));
    FILE *file = fopen(path, "r+e");
    if (file == NULL)
        return;
    size_t size = fread(text, 1, sizeof text - 1, file);
    size_t line = strcspn(text, "\n");
    size_t word = strcspn(text, " \n");
    bool hold = atl_text_begins(text + word, " hold");
    bool armed = word == strlen(name) && strncmp(text, name, word) == 0;
    size_t rest = line < size ? line + 1 : size;
    if (armed && rest == size) {
        (void)unlink(path); /* no crash points remain */
    } else if (armed) {
        rewind(file);
        armed = fwrite(text + rest, 1, size - rest, file) == size - rest && fflush(file) == 0 &&
                ftruncate(fileno(file), (off_t)(size - rest)) == 0;
    }
    (void)fclose(file); /* already flushed */
    if (armed)
        (void)kill(getpid(), hold ? SIGSTOP : SIGKILL);
}
