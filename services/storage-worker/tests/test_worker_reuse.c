/* The passing of connections from the worker to a driver. */
#include <sys/socket.h>
#include <unistd.h>

#include "atl_test.h"
#include "reuse.h"

enum { WORKER, DRIVER };

static void a_driver_gets_one_connection_for_each_offer(void **)
{
    int control[2];
    int connection[2];
    char byte = 0;
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, control), 0);
    assert_int_equal(pipe(connection), 0);
    assert_false(worker_reuse_pass(control[WORKER], connection[1]));
    assert_true(worker_reuse_offer(control[DRIVER]));
    assert_true(worker_reuse_pass(control[WORKER], connection[1]));
    assert_false(worker_reuse_pass(control[WORKER], connection[1]));
    assert_int_equal(close(control[WORKER]), 0); /* a worker that restarts */
    assert_int_equal(write(worker_reuse_wait(control[DRIVER], 0), "x", 1), 1);
    assert_int_equal(read(connection[0], &byte, 1), 1);
    assert_int_equal(byte, 'x');
    assert_false(worker_reuse_offer(control[DRIVER]));
}

static void a_driver_that_has_given_up_gets_no_connection(void **)
{
    int control[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, control), 0);
    assert_true(worker_reuse_offer(control[DRIVER]));
    assert_int_equal(worker_reuse_wait(control[DRIVER], 0), -1);
    assert_false(worker_reuse_pass(control[WORKER], STDERR_FILENO));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_driver_gets_one_connection_for_each_offer),
        cmocka_unit_test(a_driver_that_has_given_up_gets_no_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
