/* The functions of libvirt that we call. The first call loads the library, which most tasks never need. */
#ifndef COMPUTE_DRIVERS_LIBVIRT_API_H
#define COMPUTE_DRIVERS_LIBVIRT_API_H

#include <libvirt/libvirt-qemu.h>
#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>

#include "io/lazy.h"

#define LIBVIRT      "libvirt.so.0"
#define LIBVIRT_QEMU "libvirt-qemu.so.0"

/* NOLINTBEGIN(readability-identifier-naming): the library defines the names */
#define virConnectClose                      ATL_LAZY(LIBVIRT, virConnectClose)
#define virConnectDomainEventDeregisterAny   ATL_LAZY(LIBVIRT, virConnectDomainEventDeregisterAny)
#define virConnectDomainEventRegisterAny     ATL_LAZY(LIBVIRT, virConnectDomainEventRegisterAny)
#define virConnectGetAllDomainStats          ATL_LAZY(LIBVIRT, virConnectGetAllDomainStats)
#define virConnectGetDomainCapabilities      ATL_LAZY(LIBVIRT, virConnectGetDomainCapabilities)
#define virConnectIsAlive                    ATL_LAZY(LIBVIRT, virConnectIsAlive)
#define virConnectOpen                       ATL_LAZY(LIBVIRT, virConnectOpen)
#define virConnectSetKeepAlive               ATL_LAZY(LIBVIRT, virConnectSetKeepAlive)
#define virDomainAddIOThread                 ATL_LAZY(LIBVIRT, virDomainAddIOThread)
#define virDomainAttachDeviceFlags           ATL_LAZY(LIBVIRT, virDomainAttachDeviceFlags)
#define virSecretDefineXML                   ATL_LAZY(LIBVIRT, virSecretDefineXML)
#define virSecretFree                        ATL_LAZY(LIBVIRT, virSecretFree)
#define virSecretLookupByUsage               ATL_LAZY(LIBVIRT, virSecretLookupByUsage)
#define virSecretSetValue                    ATL_LAZY(LIBVIRT, virSecretSetValue)
#define virDomainBlockCopy                   ATL_LAZY(LIBVIRT, virDomainBlockCopy)
#define virDomainBlockJobAbort               ATL_LAZY(LIBVIRT, virDomainBlockJobAbort)
#define virDomainBlockJobSetSpeed            ATL_LAZY(LIBVIRT, virDomainBlockJobSetSpeed)
#define virDomainBlockPull                   ATL_LAZY(LIBVIRT, virDomainBlockPull)
#define virDomainGetUUIDString               ATL_LAZY(LIBVIRT, virDomainGetUUIDString)
#define virDomainBlockCommit                 ATL_LAZY(LIBVIRT, virDomainBlockCommit)
#define virDomainSnapshotCreateXML           ATL_LAZY(LIBVIRT, virDomainSnapshotCreateXML)
#define virDomainSnapshotFree                ATL_LAZY(LIBVIRT, virDomainSnapshotFree)
#define virDomainBlockResize                 ATL_LAZY(LIBVIRT, virDomainBlockResize)
#define virDomainCreateXML                   ATL_LAZY(LIBVIRT, virDomainCreateXML)
#define virDomainDestroyFlags                ATL_LAZY(LIBVIRT, virDomainDestroyFlags)
#define virDomainDetachDeviceAlias           ATL_LAZY(LIBVIRT, virDomainDetachDeviceAlias)
#define virDomainDetachDeviceFlags           ATL_LAZY(LIBVIRT, virDomainDetachDeviceFlags)
#define virDomainFree                        ATL_LAZY(LIBVIRT, virDomainFree)
#define virDomainGetBlockJobInfo             ATL_LAZY(LIBVIRT, virDomainGetBlockJobInfo)
#define virDomainGetDiskErrors               ATL_LAZY(LIBVIRT, virDomainGetDiskErrors)
#define virDomainGetID                       ATL_LAZY(LIBVIRT, virDomainGetID)
#define virDomainGetName                     ATL_LAZY(LIBVIRT, virDomainGetName)
#define virDomainGetState                    ATL_LAZY(LIBVIRT, virDomainGetState)
#define virDomainGetXMLDesc                  ATL_LAZY(LIBVIRT, virDomainGetXMLDesc)
#define virDomainListGetStats                ATL_LAZY(LIBVIRT, virDomainListGetStats)
#define virDomainLookupByName                ATL_LAZY(LIBVIRT, virDomainLookupByName)
#define virDomainLookupByUUIDString          ATL_LAZY(LIBVIRT, virDomainLookupByUUIDString)
#define virDomainPMWakeup                    ATL_LAZY(LIBVIRT, virDomainPMWakeup)
#define virDomainQemuAgentCommand            ATL_LAZY(LIBVIRT_QEMU, virDomainQemuAgentCommand)
#define virDomainQemuMonitorCommand          ATL_LAZY(LIBVIRT_QEMU, virDomainQemuMonitorCommand)
#define virDomainQemuMonitorCommandWithFiles ATL_LAZY(LIBVIRT_QEMU, virDomainQemuMonitorCommandWithFiles)
#define virDomainReset                       ATL_LAZY(LIBVIRT, virDomainReset)
#define virDomainRestoreFlags                ATL_LAZY(LIBVIRT, virDomainRestoreFlags)
#define virDomainResume                      ATL_LAZY(LIBVIRT, virDomainResume)
#define virDomainSetBlockIoTune              ATL_LAZY(LIBVIRT, virDomainSetBlockIoTune)
#define virDomainSetMemoryFlags              ATL_LAZY(LIBVIRT, virDomainSetMemoryFlags)
#define virDomainSetSchedulerParametersFlags ATL_LAZY(LIBVIRT, virDomainSetSchedulerParametersFlags)
#define virDomainSetVcpusFlags               ATL_LAZY(LIBVIRT, virDomainSetVcpusFlags)
#define virDomainShutdownFlags               ATL_LAZY(LIBVIRT, virDomainShutdownFlags)
#define virDomainStatsRecordListFree         ATL_LAZY(LIBVIRT, virDomainStatsRecordListFree)
#define virDomainSuspend                     ATL_LAZY(LIBVIRT, virDomainSuspend)
#define virDomainUpdateDeviceFlags           ATL_LAZY(LIBVIRT, virDomainUpdateDeviceFlags)
#define virEventAddHandle                    ATL_LAZY(LIBVIRT, virEventAddHandle)
#define virEventAddTimeout                   ATL_LAZY(LIBVIRT, virEventAddTimeout)
#define virEventRegisterDefaultImpl          ATL_LAZY(LIBVIRT, virEventRegisterDefaultImpl)
#define virEventRemoveHandle                 ATL_LAZY(LIBVIRT, virEventRemoveHandle)
#define virEventRemoveTimeout                ATL_LAZY(LIBVIRT, virEventRemoveTimeout)
#define virEventRunDefaultImpl               ATL_LAZY(LIBVIRT, virEventRunDefaultImpl)
#define virEventUpdateTimeout                ATL_LAZY(LIBVIRT, virEventUpdateTimeout)
#define virGetLastError                      ATL_LAZY(LIBVIRT, virGetLastError)
#define virGetLastErrorMessage               ATL_LAZY(LIBVIRT, virGetLastErrorMessage)
#define virInitialize                        ATL_LAZY(LIBVIRT, virInitialize)
#define virNodeDeviceDetachFlags             ATL_LAZY(LIBVIRT, virNodeDeviceDetachFlags)
#define virNodeDeviceFree                    ATL_LAZY(LIBVIRT, virNodeDeviceFree)
#define virNodeDeviceLookupByName            ATL_LAZY(LIBVIRT, virNodeDeviceLookupByName)
#define virSetErrorFunc                      ATL_LAZY(LIBVIRT, virSetErrorFunc)
#define virTypedParamsAddLLong               ATL_LAZY(LIBVIRT, virTypedParamsAddLLong)
#define virTypedParamsAddULLong              ATL_LAZY(LIBVIRT, virTypedParamsAddULLong)
#define virTypedParamsFree                   ATL_LAZY(LIBVIRT, virTypedParamsFree)
/* NOLINTEND(readability-identifier-naming) */

#endif
