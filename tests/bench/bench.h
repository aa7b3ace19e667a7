/* Helpers of the C benchmarks: medians, times, goals and fatal errors. */
#ifndef ATL_BENCH_H
#define ATL_BENCH_H

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/loop.h"
#include "pure/base/error.h"

static inline int bench_compare(const void *left, const void *right)
{
    const double *a = left;
    const double *b = right;
    return (*a > *b) - (*a < *b);
}

/* Sorts the samples. */
static inline double bench_median(double *samples, size_t count)
{
    qsort(samples, count, sizeof *samples, bench_compare);
    return samples[count / 2];
}

/* Microseconds. */
static inline double bench_since(atl_ns start)
{
    return (double)(atl_clock_monotonic() - start) / 1000.0;
}

static inline void bench_print(const char *name, double value, const char *unit)
{
    (void)printf("%-62s %10.2f %s\n", name, value, unit);
}

/* Prints a figure that `run --against` compares. Less must be better. */
static inline void bench_print_guarded(const char *name, double value, const char *unit)
{
    (void)printf("%-62s %10.2f %s   guarded\n", name, value, unit);
}

/* Prints a guarded figure with its goal. */
static inline void bench_print_goal(const char *name, double value, const char *unit, double goal)
{
    (void)printf("%-62s %10.2f %s   goal %g %s: %s   guarded\n", name, value, unit, goal, unit,
                 value <= goal ? "held" : "missed");
}

/* Prints the medians of config-store beside those of its engine and the bus, in microseconds. */
static inline void bench_print_store(double commit, double write, double call, double read)
{
    bench_print("engine: one commit", commit, "us");
    bench_print("bus: one call (Ping)", call, "us");
    bench_print("config-store: one write at a time", write, "us");
    bench_print("  against the commit alone", write / commit, "x");
    bench_print_goal("  against the commit plus a bus call", write / (commit + call), "x", 1.3);
    bench_print("config-store: one read of 1 KiB", read, "us");
    bench_print_guarded("  against a bus call", read / call, "x");
}

/* Ends the program unless the code is ATL_OK. */
static inline void bench_must(enum atl_code code, const struct atl_error *err)
{
    if (code == ATL_OK)
        return;
    (void)fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, atl_code_to_text(code), err->text);
    exit(EXIT_FAILURE);
}

#endif
