// The progress of uploads at the edge of every view, and afterwards what was added, skipped, renamed or failed.
import { html } from 'htm/preact'
import { useMemo, useState } from 'preact/hooks'
import { nowMs } from '../clock.js'
import { groupBy } from '../group-by.js'
import { ask } from '../peer.js'
import { originalsWarning } from '../upload/originals.js'
import {
  canRetry,
  entriesText,
  failureText,
  filesWere,
  interruptedText,
  pickerText,
  progressOf,
  progressText,
  resultText,
} from '../upload/summary.js'
import { dismissUploads, useUploads } from '../uploads.js'
import { counted } from '../words.js'
import { Act } from './act.js'
import { Dialog } from './dialog.js'
import { Icon } from './icon.js'

const listedMost = 100

export function Uploading() {
  const queue = useUploads()
  // The time at which this queue was first shown.
  const startMs = useMemo(nowMs, [queue])
  if (!queue) return undefined

  const { files, directories, failed, isOver, isConnected } = queue
  const elapsedMs = nowMs() - startMs
  const title = isOver ? resultText(queue, 'added') : `Adding ${entriesText(files, directories)}`
  const warning = queue.hasMedia && originalsWarning(navigator)

  return html`
    <section class="uploading" aria-label="Uploads">
      <p>
        <strong role="status">${title}</strong>
        <span class="quiet">${isOver ? '' : progressText(queue, elapsedMs)}</span>
        <button class="bare" aria-label=${isOver ? 'Dismiss' : 'Stop uploading'} onClick=${dismissUploads}>
          <${Icon} name="close" size=${16} />
        </button>
      </p>
      ${!isOver && html`<progress value=${progressOf(queue)} max="1" aria-label="Uploaded"></progress>`}
      ${!isOver && !isConnected && html`<p class="interrupted" role="status">${interruptedText}</p>`}
      ${warning && html`<p class="interrupted" role="note">${warning}</p>`}
      ${queue.hasPickedDirectory && html`<p class="interrupted" role="note">${pickerText}</p>`}
      ${isOver && html`<${Outcomes} queue=${queue} />`}
      ${failed.length > 0 && html`<${Failures} failed=${failed} onRetry=${() => queue.retry()} />`}
    </section>
  `
}

function Outcomes({ queue }) {
  const byOutcome = groupBy(queue.placed, ({ outcome }) => outcome)
  const { skipped = [], renamed = [], replaced = [] } = Object.fromEntries(byOutcome)
  const line = ({ file, storedAs }) => (file === storedAs ? [file] : [file, `as ${storedAs.split('/').at(-1)}`])

  return html`
    <${Listed} title=${`${filesWere(skipped)} already there`} lines=${skipped.map(line)} />
    <${Listed} title=${`${filesWere(renamed)} renamed, because the name was taken`} lines=${renamed.map(line)} />
    <${Listed} title=${`${filesWere(replaced)} replaced`} lines=${replaced.map(line)} />
    ${queue.replaceable().length > 0 && html`<${Replace} queue=${queue} />`}
  `
}

/**
 * The button that replaces existing files with the uploads that were renamed. It asks for confirmation if a folder
 * keeps no earlier versions. The retention period is read on each click, since it can change during an upload.
 */
function Replace({ queue }) {
  const [lostCount, setLostCount] = useState(0)
  const close = () => setLostCount(0)

  const replaceOrAsk = async () => {
    let count = 0
    for (const [name, files] of groupBy(queue.replaceable(), ({ upload }) => upload.folder)) {
      const { keepMs } = await ask('folder/browse', { name, limit: 1 })
      if (keepMs === 0) count += files.length
    }

    if (count === 0) await queue.replaceOlder()
    else setLostCount(count)
  }

  return html`
    <${Act} run=${replaceOrAsk}>Replace instead of keeping both<//>
    ${
      lostCount > 0 &&
      html`<${Dialog} title=${`Replace ${counted(lostCount, 'older file')}?`} onClose=${close}>
        <p>The folder keeps no earlier versions, so this cannot be undone.</p>
        <${Act} class="danger" run=${() => queue.replaceOlder().then(close)}>Replace permanently<//>
      <//>`
    }
  `
}

function Failures({ failed, onRetry }) {
  const { why } = failed.at(-1)
  const line = (failure) => [failure.upload.path, failure.why === why ? '' : failure.why]
  // One line more than is shown makes `Listed` add "and more".
  const lines = failed.slice(0, listedMost + 1).map(line)

  return html`
    <p class="wrong" role="alert">${failureText(failed, 'added')}</p>
    ${failed.length > 1 && html`<${Listed} title="Which files" lines=${lines} />`}
    ${canRetry(failed) && html`<button onClick=${onRetry}>Try again</button>`}
  `
}

const Listed = ({ title, lines }) =>
  lines.length > 0 &&
  html`
    <details>
      <summary>${title}</summary>
      <ul class="findings" tabindex="0" aria-label=${title}>
        ${lines.slice(0, listedMost).map(([path, note]) => html`<li><bdi>${path}</bdi> ${note}</li>`)}
        ${lines.length > listedMost && html`<li>and more</li>`}
      </ul>
    </details>
  `
