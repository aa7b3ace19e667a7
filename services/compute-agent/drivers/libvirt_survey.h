/*
 * Reads the statistics of domains that need an answer from QEMU. libvirt waits for a hung QEMU without a time
 * limit, so a helper thread with its own connection makes these calls, and the caller can leave it behind.
 */
#ifndef COMPUTE_DRIVERS_LIBVIRT_SURVEY_H
#define COMPUTE_DRIVERS_LIBVIRT_SURVEY_H

#include "drivers/libvirt_api.h"

struct compute_survey;

/*
 * Returns the NULL-terminated statistics of one domain; free them with virDomainStatsRecordListFree().
 * Returns NULL if the call fails, if QEMU does not answer within 3 s, or at once if an earlier call for this
 * domain still hangs. *survey starts as NULL. Only one thread may use it.
 */
virDomainStatsRecordPtr *compute_survey_read(struct compute_survey **survey, const char *uri,
                                             virDomainPtr domain);
void compute_survey_close(struct compute_survey **survey);

#endif
