/*
 * Reads the statistics of domains that need an answer from QEMU. libvirt waits for a hung QEMU without a time
 * limit, so a helper thread with its own connection makes these calls, and the caller can leave it behind.
 */
#ifndef COMPUTE_DRIVERS_LIBVIRT_SURVEY_H
#define COMPUTE_DRIVERS_LIBVIRT_SURVEY_H

#include "drivers/libvirt_api.h"

struct compute_survey;

struct compute_survey_answer {
    virDomainStatsRecordPtr *records; /* NULL-terminated */
    char *blockstats;                 /* QEMU's answer to query-blockstats; NULL if QEMU was busy */
};

/*
 * Returns the statistics of one domain. `records` is NULL if the call fails, if QEMU does not answer within
 * 3 s, or at once if an earlier call for this domain still hangs. *survey starts as NULL. Only one thread may
 * use it.
 */
struct compute_survey_answer compute_survey_read(struct compute_survey **survey, const char *uri,
                                                 virDomainPtr domain);
void compute_survey_answer_done(struct compute_survey_answer *answer);
void compute_survey_close(struct compute_survey **survey);

/*
 * Lets libvirtd start more workers, because each call to a hung QEMU holds one, and other guests need the
 * rest. The limit lasts until libvirtd ends.
 */
void compute_survey_raise_workers(void);

#endif
