// Signs a paired device in to the page, and shows why if that fails: a used or expired pairing code, or a revoked key.
import { html } from 'htm/preact'
import { useEffect } from 'preact/hooks'
import { sayWrong } from './parts/notice.js'
import { enterAsDevice } from './peer.js'
import { dismissUploads } from './uploads.js'
import { sentence } from './words.js'

/** @typedef {{ code: string, message: string }} Refusal */

const codeInAddress = () => /^#pair=(.+)$/.exec(location.hash)?.[1]

/**
 * Signs in, with the pairing code in the URL if there is one. Returns `{ isIn, device }` or `{ isIn, refusal }`. If the
 * code fails, a device that was already paired signs in with its existing credentials.
 */
export async function enterDevice() {
  // A pairing link that is opened in this tab changes only the fragment, so reload to use it.
  addEventListener('hashchange', () => {
    if (codeInAddress()) location.reload()
  })

  /** @type {(code?: string) => Promise<{ isIn: boolean, device?: object, refusal?: Refusal }>} */
  const attempt = (code) =>
    enterAsDevice(code).then(
      (device) => ({ isIn: true, device }),
      (refusal) => ({ isIn: false, refusal }),
    )

  const code = codeInAddress()
  const firstAttempt = await attempt(code)
  if (!code) return firstAttempt

  // Remove a used or refused code from the URL. After any other failure it stays, so that a reload retries it.
  if (!firstAttempt.refusal || firstAttempt.refusal.code === 'PAIRING_REFUSED') history.replaceState(null, '', '/#/')
  if (!firstAttempt.refusal) return firstAttempt

  const attemptWithoutCode = await attempt()
  if (!attemptWithoutCode.isIn) return firstAttempt
  sayWrong({ message: `${sentence(firstAttempt.refusal.message)} This device is still paired as before.` })
  return attemptWithoutCode
}

/** @type {Record<string, string>} */
const titles = { PAIRING_REFUSED: 'This code does not work', TOKEN_INVALID: 'This device is not paired' }

/** @param {{ refusal?: Refusal }} props Without a refusal, the device was revoked while the page was open. */
export function DeviceDoor({ refusal }) {
  useEffect(() => void dismissUploads(), [])

  const title = refusal ? titles[refusal.code] : 'This device is no longer paired'
  const revoked = 'Its access was revoked. Files that are in a folder stay there; unfinished uploads were not added.'

  return html`
    <main class="alone">
      <img src="/page/icon.svg" alt="" width="56" height="56" />
      <h1>${title ?? 'potluck cannot be used right now'}</h1>
      <p role="alert">${refusal ? sentence(refusal.message) : revoked}</p>
      ${
        title
          ? html`<p class="quiet">
              For a new code, open Phones in the page on the machine that runs potluck, or run <code>potluck ui --pair</code> there.
            </p>`
          : html`<button class="main" onClick=${() => location.reload()}>Try again</button>`
      }
    </main>
  `
}
