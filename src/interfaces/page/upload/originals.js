// The warning that a phone may convert photos or strip their metadata before an upload, which a web page can neither
// prevent nor detect. Pure.

const advice = {
  ios: 'An iPhone or iPad may upload a converted copy of a photo or video, and only the still picture of a Live Photo. For originals, choose "Export Unmodified Original" in Photos, save to Files, and add them here with "Choose Files".',
  android:
    'Android may remove the location from a photo or video before it is uploaded. To keep it, copy the files to a computer by cable, or use a backup app with WebDAV.',
}

/**
 * What to tell a user who uploads photos or videos from this device; undefined except on iOS and Android.
 * @param {{ userAgent: string, maxTouchPoints: number }} device
 * @returns {string | undefined}
 */
export function originalsWarning({ userAgent, maxTouchPoints }) {
  // An iPad sends the user agent of a Mac, but has a touch screen.
  const isIos = /iPhone|iPad|iPod/.test(userAgent) || (userAgent.includes('Macintosh') && maxTouchPoints > 1)
  if (!isIos && !userAgent.includes('Android')) return undefined

  const systemAdvice = isIos ? advice.ios : advice.android
  return `Keep the originals until you have checked the uploads. ${systemAdvice}`
}
