// Offers data of the page as a download.

/** The browser may ask for a folder first, and reads the data only then. */
const SAVE_MS = 60_000;

export function saveFile(data: Blob, name: string): void {
    const link = document.createElement('a');
    link.href = URL.createObjectURL(data);
    link.download = name;
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), SAVE_MS);
}
