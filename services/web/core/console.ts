// What the page and the frame of a console tell each other. The page sends the row of the guest.

/** The frame sends this when it has loaded, and after each change. */
export interface ConsoleReport {
    connected: boolean;
    /** Closing the session may end programs. Closing a screen does not. */
    terminal: boolean;
    /** The console shows a session, or the last output of one. */
    hasOutput: boolean;
}

/** Returns the names of the CD drives in a VM's configuration, without the cloud-init drive. */
export function cdDrives(config: Record<string, unknown>): string[] {
    const isCd = (value: string) => /(^|,)media=cdrom/.test(value) && !/cloudinit(\.\w+)?(,|$)/.test(value);
    return Object.keys(config)
        .filter((name) => /^(ide|sata|scsi)\d+$/.test(name) && isCd(String(config[name])))
        .sort();
}

const isMedium = (part: string) => !part.includes('=') || /^(file|volume)=/.test(part);

/** Returns the volume in a drive, or "none". */
export function mediumOf(drive: string): string {
    return drive.split(',').find(isMedium)?.replace(/^\w+=/, '') ?? 'none';
}

/** Puts another volume into a drive, and keeps its other settings. */
export function withMedium(drive: string, volume: string): string {
    return [volume, ...drive.split(',').filter((part) => !isMedium(part) && !part.startsWith('size='))].join(
        ',',
    );
}
