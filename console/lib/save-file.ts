/** Offers data that the page has loaded as a download. */
export function saveFile(name: string, parts: BlobPart[]): void {
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }))
  Object.assign(document.createElement('a'), { href, download: name }).click()
  // The browser reports no event when it has read the URL.
  setTimeout(() => URL.revokeObjectURL(href), 60_000)
}
