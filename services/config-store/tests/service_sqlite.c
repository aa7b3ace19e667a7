/* The service's tree in SQLite, the default backend. */
#include "service_backend.h"

#include <sys/stat.h>

#include "atl_test.h"

void service_backend_open(const char *[5])
{
}

void service_backend_check(const char *dir)
{
    char path[128];
    struct stat status;
    (void)snprintf(path, sizeof path, "%s/state/tree.db", dir);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
}

void service_backend_close(void)
{
}
