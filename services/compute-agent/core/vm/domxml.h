/*
 * Converts a VM configuration into the XML of a transient libvirt domain named after the guest ("atoll-100").
 * Pure: equal inputs give equal bytes.
 */
#ifndef COMPUTE_CORE_VM_DOMXML_H
#define COMPUTE_CORE_VM_DOMXML_H

#include "atoll/storage/v1/volume.pb-c.h"
#include "core/vm/domain.h"
#include "core/vm/drive.h"
#include "core/vm/qemu_versions.h"
#include "core/vm/xml.h"
#include "pure/base/text.h"
#include "pure/guest/hardware.h"

/* Location of a disk, as reported by storage-agent. */
struct compute_volume {
    char name[12];      /* drive name: "scsi0" */
    const char *path;   /* absolute */
    const char *format; /* "raw", "qcow2" */
    bool block;         /* a block device, not a file */
    bool shared;        /* shared with other nodes: libvirt must not change its owner */
    bool no_direct;     /* O_DIRECT does not work: cache=none becomes writeback */
    enum compute_disk_medium medium;
    const Atoll__Storage__V1__NetworkSource *network; /* QEMU uses this instead of the path; may be NULL */
    const char *secret_usage;                         /* names the key of `network` */
    uint64_t size_bytes;                              /* 0: unknown */
    uint64_t slice_bytes;                             /* the guest gets only so much of it; 0: all */
    Atoll__Storage__V1__VolumeLayer *const *layers;   /* of a chain: those below `path`, the lowest first */
    size_t layer_count;
};

struct compute_bridge {
    const char *name;
    uint32_t mtu;
};

/* The part of the host that a setting refers to. */
struct compute_host_device {
    const char *name; /* "hostpci0", "usb1", "virtiofs0" */
    /* PCI: "0000:01:00.0,0000:01:00.1", or the parent of a mediated device; USB: "BUS/DEVICE"; a folder. */
    const char *source;
};

/* During a live restore, an NBD server provides the blocks that the volumes do not have yet. */
struct compute_backing {
    const char *socket;
    const char *drives; /* "scsi0,virtio1"; their exports are named "drive-scsi0" */
    /* Further such drives. Each runs on this image instead of its volume. */
    const struct compute_volume *overlays;
    size_t overlay_count;
    bool pauses_on_error; /* the guest outlives the server, so it must not see its failure */
};

/* Properties of the host that runs the guest. All pointers are borrowed. */
struct compute_machine {
    const char *accel;    /* "kvm" or "tcg" */
    const char *emulator; /* "/usr/bin/qemu-system-x86_64" */
    const char *run_dir;  /* folder of this guest's sockets */
    const char *ovmf_code;
    const char *ovmf_vars;
    bool cgroup2;
    const struct compute_volume *volumes;
    size_t volume_count;
    const struct compute_bridge *bridges;
    size_t bridge_count;
    const struct compute_host_device *devices;
    size_t device_count;
    const Atoll__Qemu__V1__Cpu *custom_cpu; /* replaces the `cpu` setting; NULL: none */
    const struct compute_backing *backing;  /* NULL: none */
    struct compute_qemu_traits qemu;
    bool is_in_pool; /* the guest is, so it may belong to a tenant */
    bool is_amd;
    bool has_large_flash;      /* the firmware and the EFI disk exceed COMPUTE_FIRMWARE_USUAL_MIB */
    bool bypasses_cpu_map;     /* libvirt does not know the processor model, so QEMU gets it directly */
    const char *device_help;   /* QEMU's list of devices, if `args` adds one */
    uint32_t creation_release; /* of the QEMU in the guest's `meta`; 0: none */
    const char *held_type;     /* replaces a machine type without a version; NULL: none */
};

struct compute_guest {
    uint32_t vmid;
    const Atoll__Qemu__V1__Config *config;
    const struct compute_machine *machine;
    struct atl_arena *arena; /* for intermediate results */
    uint32_t iothread; /* hotplug: the I/O thread of the new drive, from 1; 0: by the drive's position */
};

constexpr int COMPUTE_DOMAIN_NAME_MAX = 24;
constexpr int COMPUTE_BOOT_MAX = 128;
constexpr int COMPUTE_SERIAL_PORTS = 4;

/* QEMU's default and highest limit for the firmware of x86 together with its EFI disk. */
constexpr int COMPUTE_FIRMWARE_USUAL_MIB = 8;
constexpr int COMPUTE_FIRMWARE_MAX_MIB = 16;

/* In the guest's folder: the socket of the serial port for agent type=isa. */
#define COMPUTE_AGENT_SOCKET "agent.sock"

/* "atoll-100" */
void compute_domain_name(uint32_t vmid, char name[COMPUTE_DOMAIN_NAME_MAX]);
/* Returns the guest id in a domain name, or 0 if the domain does not belong to Atoll. */
uint32_t compute_domain_vmid(const char *name);

/* The whole domain. Cost: about 20 us. */
void compute_domain_xml(const struct compute_guest *guest, struct compute_xml *xml);

/* Write one device, for hotplug or unplug. boot: position in the boot order, from 1; 0: not bootable. */
void compute_disk_xml(const struct compute_guest *guest, const struct compute_drive *drive, uint32_t boot,
                      struct compute_xml *xml);
void compute_net_xml(const struct compute_guest *guest, const Atoll__Qemu__V1__NetSlot *slot, uint32_t boot,
                     struct compute_xml *xml);

/*
 * Gives a domain from another node the settings of its disks that this node's QEMU and volumes need.
 * The guest sees none of them.
 */
void compute_domain_retune(struct atl_xml *domain, const struct compute_guest *guest);

/* For hotplug with virtio-scsi-single: the controller of scsiINDEX. */
void compute_scsi_controller_xml(const struct compute_guest *guest, uint32_t index, struct compute_xml *xml);
bool compute_scsi_is_virtio(const Atoll__Qemu__V1__Config *config);
bool compute_scsi_is_single(const Atoll__Qemu__V1__Config *config);
bool compute_drive_wants_iothread(const Atoll__Qemu__V1__Config *config, const struct compute_drive *drive);

/* An I/O limit of a disk, with libvirt's name. 0: no limit. */
constexpr int COMPUTE_DISK_LIMITS = 18;
struct compute_disk_limit {
    const char *name;
    uint64_t value;
};
void compute_disk_limits(const Atoll__Qemu__V1__Drive *drive,
                         struct compute_disk_limit ret_limits[COMPUTE_DISK_LIMITS]);

/* QEMU's name of the machine type, without suffixes such as "+pve0". */
const char *compute_machine_type(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);
/* Return a static name: the newest level, such as "x86-64-v3", that a host can run, and the older of two
 * levels. */
const char *compute_cpu_host_level(const char *cpuinfo, struct atl_arena *arena);
const char *compute_cpu_lower_level(const char *one, const char *other);
/* True for the models that every node has, such as "host" and "x86-64-v3". */
bool compute_cpu_is_generic(const char *model);
/* QEMU's options for a model or flags that libvirt does not know, each followed by a space; or "". */
const char *compute_cpu_option(const struct compute_guest *guest);

/* These return NULL if the machine has no such entry. */
const struct compute_volume *compute_machine_volume(const struct compute_machine *machine, const char *name);
const char *compute_machine_device(const struct compute_machine *machine, const char *name);
/* The `cpu` setting with its custom model resolved. May be NULL. */
const Atoll__Qemu__V1__Cpu *compute_guest_cpu(const struct compute_guest *guest);

/* Write one device, for hotplug. A memory module is named after the memory below it: "dimm2048". */
void compute_usb_xml(const struct compute_guest *guest, const char *name, struct compute_xml *xml);
void compute_dimm_xml(uint64_t below_mib, uint64_t size_mib, struct compute_xml *xml);

/* The files of the package ovmf or qemu-efi-aarch64 that the configuration needs. Firmware without
 * variables has NULL in *ret_vars. */
void compute_ovmf_files(const Atoll__Qemu__V1__Config *config, const char **ret_code, const char **ret_vars);
/* True if the configuration needs the 2M firmware, which Debian 13 no longer ships. */
bool compute_uses_small_ovmf(const Atoll__Qemu__V1__Config *config);
bool compute_uses_snp(const Atoll__Qemu__V1__Config *config);
bool compute_agent_uses_isa(const Atoll__Qemu__V1__Config *config);
/* The lowest serial port that is not configured; COMPUTE_SERIAL_PORTS: none. */
uint32_t compute_free_serial_port(const Atoll__Qemu__V1__Config *config);
bool compute_has_spice(const Atoll__Qemu__V1__Config *config);
bool compute_uses_ovmf(const Atoll__Qemu__V1__Config *config);
bool compute_uses_efi_disk(const Atoll__Qemu__V1__Config *config);
bool compute_can_secure_boot(const Atoll__Qemu__V1__Config *config);
/* True for more than 255 processors. Their interrupts need Intel's IOMMU, which needs q35 and KVM. */
bool compute_needs_extended_interrupts(const Atoll__Qemu__V1__Config *config);
/* libvirt has no IOMMU for i440fx, so QEMU gets it as an argument. */
bool compute_has_direct_iommu(const Atoll__Qemu__V1__Config *config);
bool compute_can_hotplug_memory(const Atoll__Qemu__V1__Config *config);
/* Is the device redirected by a SPICE client? */
bool compute_usb_is_spice(const Atoll__Qemu__V1__Usb *usb);
/* The UUID of the mediated device in a hostpci slot. */
const char *compute_mdev_uuid(uint32_t vmid, uint32_t index, struct atl_arena *arena);

/* Do the two configurations give the same domain on every node?
 * `domain` is the running one of `left`, which tells the choices of its node; it may be NULL. */
bool compute_domain_same(const Atoll__Qemu__V1__Config *left, const Atoll__Qemu__V1__Config *right,
                         const struct atl_xml *domain);

/* Sets the MTUs that "net0=1400,net1=0" names; 0 removes one. Errors: ATL_E_INVALID for nets-host-mtu. */
enum atl_code compute_set_net_mtus(Atoll__Qemu__V1__Config *config, const char *list, struct atl_error *err);

/* The name libvirt gives a drive in its statistics ("sda"); size: 8 bytes. */
void compute_disk_target(const Atoll__Qemu__V1__Config *config, enum compute_bus bus, uint32_t index,
                         char target[8]);
/* The host's end of a network interface: "tap100i0". */
void compute_tap_name(uint32_t vmid, uint32_t index, char name[16]);

/*
 * Lists the boot devices in order ("scsi0", "net0"), from `boot: order=`, the legacy letters or the default
 * "cdn". Omits devices that are not configured. Returns the count, at most COMPUTE_BOOT_MAX.
 */
size_t compute_boot_order(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena, const char **names);
/* Returns the default boot order of a new VM: first disk, first CD drive, first network interface. */
const char *compute_boot_default(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena);

/* Version 2 has the processor flags, disk identifiers and buses of Proxmox VE. */
static inline bool compute_has_pve_hardware(const Atoll__Qemu__V1__Config *config)
{
    return config->hardware_version >= 2;
}
/* Version 3 also has its rules that depend on the age and the system of a guest. */
static inline bool compute_has_hardware_3(const Atoll__Qemu__V1__Config *config)
{
    return config->hardware_version >= 3 && !atl_text_is(config->arch, "aarch64");
}
/* True if the guest sees an image that is not its own as a disk, and its writes go to a temporary overlay. */
bool compute_drive_has_overlay(const Atoll__Qemu__V1__Config *config, const struct compute_drive *item);

/* Configuration values with their defaults applied. */
bool compute_is_q35(const Atoll__Qemu__V1__Config *config);
bool compute_is_arm(const Atoll__Qemu__V1__Config *config);
bool compute_has_pcie(const Atoll__Qemu__V1__Config *config);
const char *compute_emulator(const Atoll__Qemu__V1__Config *config); /* the path of QEMU */
bool compute_is_windows(const Atoll__Qemu__V1__Config *config);
uint32_t compute_vcpus_max(const Atoll__Qemu__V1__Config *config);
uint32_t compute_vcpus_now(const Atoll__Qemu__V1__Config *config);
uint64_t compute_memory_mib(const Atoll__Qemu__V1__Config *config);
/* The size to which the node may shrink the VM. 0: it may not, because the VM has no minimum or its memory is
 * pinned. */
uint64_t compute_balloon_minimum_mib(const Atoll__Qemu__V1__Config *config);
uint32_t compute_balloon_shares(const Atoll__Qemu__V1__Config *config);
bool compute_hotplug_has(const Atoll__Qemu__V1__Config *config, const char *kind);
bool compute_uses_kvm(const Atoll__Qemu__V1__Config *config, const struct compute_machine *machine);
/* Turns %XX into bytes; the result lives in the arena. */
const char *compute_url_decode(const char *text, struct atl_arena *arena);

/* Parts of compute_domain_xml(), in domxml_cpu.c, domxml_disk.c and domxml_net.c. */
void compute_xml_cpu(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_features(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_clock(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_storage(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_nets(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_consoles(const struct compute_guest *guest, struct compute_xml *xml);
/* True if the channels of SPICE, or of the clipboard, have their own controller; and its index. */
bool compute_has_spice_controller(const Atoll__Qemu__V1__Config *config);
uint32_t compute_spice_controller(const Atoll__Qemu__V1__Config *config);
/* Windows needs one display card for each monitor. */
uint32_t compute_display_cards(const Atoll__Qemu__V1__Config *config);
/* In domxml_usb.c. */
void compute_xml_usb_controllers(const Atoll__Qemu__V1__Config *config, bool has_screen,
                                 struct compute_xml *xml);
void compute_xml_usb_address(const Atoll__Qemu__V1__Config *config, const char *name,
                             struct compute_xml *xml);
/* True if USB devices sit on an EHCI, or with usb3=1 on NEC's xHCI. */
bool compute_has_old_usb(const Atoll__Qemu__V1__Config *config);
/* True if a running domain has the controller for that device. */
bool compute_domain_takes_usb(const struct atl_xml *domain, const Atoll__Qemu__V1__Config *config,
                              const Atoll__Qemu__V1__Usb *usb);
/* In domxml_args.c. */
bool compute_has_args(const struct compute_guest *guest);
void compute_xml_args(const struct compute_guest *guest, struct compute_xml *xml);
/* True if `args` attaches a device to a controller, such as "ehci", that it does not add itself. */
bool compute_args_need_bus(const Atoll__Qemu__V1__Config *config, const char *controller);
/* Returns the first option that may open a file, socket or device of the host, or NULL. args may be NULL. */
const char *compute_args_reach_host(const char *args, struct atl_arena *arena);
/* In domxml_pci.c. Without the fixed layout, the functions for addresses write nothing. */
enum compute_pci_kind {
    COMPUTE_PCI_BALLOON,
    COMPUTE_PCI_CHANNELS, /* the virtio-serial controller */
    COMPUTE_PCI_DISPLAY,  /* from the second card on */
    COMPUTE_PCI_FOLDER,
    COMPUTE_PCI_HOST,
    COMPUTE_PCI_NET,
    COMPUTE_PCI_RNG,
    COMPUTE_PCI_SATA,
    COMPUTE_PCI_SCSI,
    COMPUTE_PCI_SHMEM,
    COMPUTE_PCI_SINGLE, /* a controller of virtio-scsi-single */
    COMPUTE_PCI_SOUND,
    COMPUTE_PCI_SPICE, /* its virtio-serial controller */
    COMPUTE_PCI_VIRTIO,
    COMPUTE_PCI_WATCHDOG,
    COMPUTE_PCI_XHCI,
};
bool compute_has_fixed_pci(const Atoll__Qemu__V1__Config *config);
void compute_xml_pci_buses(const Atoll__Qemu__V1__Config *config, struct compute_xml *xml);
void compute_xml_pci_address(const Atoll__Qemu__V1__Config *config, enum compute_pci_kind kind,
                             uint32_t index, struct compute_xml *xml);
void compute_xml_hostpci_address(const Atoll__Qemu__V1__Config *config,
                                 const Atoll__Qemu__V1__HostpciSlot *slot, uint32_t function, bool has_more,
                                 struct compute_xml *xml);
/* QEMU's properties for a fixed address, as members of a JSON object. */
const char *compute_pci_address_to_json(const Atoll__Qemu__V1__Config *config, enum compute_pci_kind kind,
                                        uint32_t index, struct atl_arena *arena);
/* The slot of the root bus for a device of `args`, counted from 0. Returns 0 if none is left. */
uint32_t compute_pci_free_slot(const Atoll__Qemu__V1__Config *config, uint32_t number);
/* In domxml_host.c and domxml_platform.c. */
void compute_xml_host_devices(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_overrides(const struct compute_guest *guest, struct compute_xml *xml);
bool compute_needs_overrides(const struct compute_guest *guest);
void compute_xml_firmware(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_platform(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_platform_features(const struct compute_guest *guest, struct compute_xml *xml);
void compute_xml_platform_devices(const struct compute_guest *guest, struct compute_xml *xml);
/* Returns the number of iothreads that the disks need. They are numbered from 1, in drive order. */
uint32_t compute_iothreads(const struct compute_guest *guest);

#endif
