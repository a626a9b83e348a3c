// The script of an upload link's page. It sends what the guest chooses or drops through the upload queue, and shows
// the totals. It uses no library, so that little has to arrive over a bad connection.
import { nowMs } from '../clock.js'
import { sentence, sizeText } from '../words.js'
import { keepAwake } from './awake.js'
import { filesOfDrop, filesOfInput, uploadsOf } from './chosen.js'
import { originalsWarning } from './originals.js'
import { UploadQueue } from './queue.js'
import * as summary from './summary.js'
import { toLink } from './to-link.js'

/** Each frame draws the list of failures again, so it is kept short. */
const listedMost = 100

/** @param {string} selector */
const element = (selector) => /** @type {HTMLInputElement} */ (document.querySelector(selector))

const destination = toLink(showRoom)
/** @type {UploadQueue | undefined} */
let queue
let startMs = 0
let isDrawn = true

/** @param {import('./chosen.js').Chosen} chosen */
function sendAll(chosen) {
  const uploads = uploadsOf(chosen, { folder: '', names: [], isMedia: ({ type }) => /^(image|video)\//.test(type) })
  if (uploads.length === 0) return

  // A queue with failures stays, for their retry.
  if (!queue || queue.placed.length === queue.files) {
    queue = new UploadQueue(destination, changed)
    startMs = nowMs()
  }
  queue.add(uploads)
}

function stop() {
  queue?.stop()
  queue = undefined
  changed()
}

/** Draws at most once per frame, because progress events are far more frequent. */
function changed() {
  keepAwake(queue?.isOver === false)
  if (!isDrawn) return

  isDrawn = false
  requestAnimationFrame(() => {
    isDrawn = true
    const panel = element('.sent')
    const wasHidden = panel.hidden
    panel.hidden = !queue
    if (queue) draw(queue)
    if (queue && wasHidden) panel.scrollIntoView({ block: 'center' })
  })
}

/** @param {UploadQueue} shown */
function draw(shown) {
  const { files, directories, placed, failed, isOver, isConnected } = shown
  const skipped = placed.filter(({ outcome }) => outcome === 'skipped')
  const sending = `Sending ${summary.entriesText(files, directories)}: ${placed.length} done`

  say('.sent [role=status]', isOver ? summary.resultText(shown, 'sent') : sending)
  say('.amount', isOver ? '' : summary.progressText(shown, nowMs() - startMs))
  say('.interrupted', isOver || isConnected ? '' : summary.interruptedText)
  say('.skipped', skipped.length > 0 ? `${summary.filesWere(skipped)} sent before.` : '')
  say('.picker', shown.hasPickedDirectory ? summary.pickerText : '')
  say('.originals', (shown.hasMedia && originalsWarning(navigator)) || '')
  say('.sent .wrong', summary.failureText(failed, 'sent'))

  element('progress').setAttribute('value', String(summary.progressOf(shown)))
  element('progress').hidden = isOver
  element('.stop').hidden = isOver
  element('.retry').hidden = !summary.canRetry(failed)

  const lines = failed.slice(0, listedMost).map(({ upload, why }) => `${upload.path}: ${why}`)
  if (failed.length > listedMost) lines.push('and more')
  element('.sent ul').replaceChildren(...lines.map(listItem))
  element('.sent details').hidden = failed.length === 0
}

/** @param {string} textContent */
const listItem = (textContent) => Object.assign(document.createElement('li'), { textContent })

/**
 * A screen reader repeats a text that is set again.
 * @param {string} selector
 * @param {string} text
 */
function say(selector, text) {
  if (element(selector).textContent !== text) element(selector).textContent = text
}

/** @param {number} bytes */
function showRoom(bytes) {
  say('.room', bytes > 0 ? `There is room for ${sizeText(bytes)}.` : 'This link is full.')
}

/** @param {HTMLInputElement} input */
function sendChosen(input) {
  sendAll(filesOfInput(input.files ?? []))
  input.value = ''
}

function takeOverForm() {
  showRoom(Number(element('.room').dataset.bytes))
  element('.whole').hidden = false

  element('form').addEventListener('submit', (event) => {
    event.preventDefault()
    sendChosen(element('form input'))
  })
  element('.whole').addEventListener('change', () => sendChosen(element('.whole input')))
  element('.retry').addEventListener('click', () => queue?.retry())
  element('.stop').addEventListener('click', stop)

  for (const type of ['dragenter', 'dragover']) addEventListener(type, (event) => event.preventDefault())
  addEventListener('drop', (event) => {
    event.preventDefault()
    if (event.dataTransfer) filesOfDrop(event.dataTransfer).then(sendAll, (error) => alert(sentence(error.message)))
  })
  addEventListener('beforeunload', (event) => {
    if (queue?.isOver === false) event.preventDefault()
  })
}

// An older browser keeps the plain form.
if ('toReversed' in Array.prototype) takeOverForm()
