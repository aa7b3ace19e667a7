/* Helpers of the C benchmarks: medians, times, budgets and fatal errors. */
#ifndef ATL_BENCH_H
#define ATL_BENCH_H

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/loop.h"
#include "pure/error.h"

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

static inline void bench_print_budget(const char *name, double value, const char *unit, double budget)
{
    (void)printf("%-62s %10.2f %s   budget %g %s: %s\n", name, value, unit, budget, unit,
                 value <= budget ? "held" : "NOT HELD");
}

/*
 * Prints a figure with its budget. False: a ratio or size exceeds the budget by more than a fifth, which is
 * the noise of a shared machine, or a time exceeds twice the budget. Machines differ in speed by more than
 * that, so the codec and store benchmarks use this function only for ratios.
 */
static inline bool bench_within(const char *name, double value, const char *unit, double budget)
{
    bench_print_budget(name, value, unit, budget);
    bool is_time = strcmp(unit, "us") == 0 || strcmp(unit, "ms") == 0;
    return value <= (is_time ? 2.0 : 1.2) * budget;
}

static inline void bench_print(const char *name, double value, const char *unit)
{
    (void)printf("%-62s %10.2f %s\n", name, value, unit);
}

/* Prints the medians of config-store beside those of its engine and the bus, in microseconds; false as
 * bench_within(). */
static inline bool bench_store_within(double commit, double write, double call, double read)
{
    bench_print("engine: one commit", commit, "us");
    bench_print("bus: one call (Ping)", call, "us");
    bench_print("config-store: one write at a time", write, "us");
    bench_print("  against the commit alone", write / commit, "x");
    bool held = bench_within("  against the commit plus a bus call", write / (commit + call), "x", 1.3);
    bench_print("config-store: one read of 1 KiB", read, "us");
    return bench_within("  against a bus call", read / call, "x", 1.0) && held;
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
