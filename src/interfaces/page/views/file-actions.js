// Renaming, moving and deleting the entries of a directory, with the dialogs that ask first or report what failed.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { runBatch } from '../batch.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { NameDialog } from '../parts/name-dialog.js'
import { say, sayWrong } from '../parts/notice.js'
import { ask } from '../peer.js'
import { counted, sentence } from '../words.js'
import { DirectoryPicker, NewDirectory } from './directory-picker.js'

/** @typedef {import('../batch.js').BatchResult} BatchResult */
/** @typedef {{ text: string, run: () => Promise<void> }} Remedy */
/** @typedef {ReturnType<typeof useFileActions>} FileActions */
/** @typedef {{ name: string, path: string[], keepMs: number | undefined, onDone: () => Promise<void> }} Place */
/** @typedef {Place & { show: (dialog: unknown) => void, close: () => void, isOpen: { current: boolean } }} Context A directory, with its dialog. */

const listedMost = 100

const lastName = (/** @type {string} */ path) => path.slice(path.lastIndexOf('/') + 1)
const describePaths = (/** @type {string[]} */ paths) =>
  paths.length === 1 ? lastName(paths[0] ?? '') : counted(paths.length, 'item')
const wasOrWere = (/** @type {string[]} */ paths) => `${describePaths(paths)} ${paths.length === 1 ? 'was' : 'were'}`
/** @type {(failed: BatchResult['failed'], verb: string) => string} */
const failedText = (failed, verb) => `${wasOrWere(failed.map(({ file }) => file))} not ${verb}`

/**
 * The actions take entry names. The caller must render the returned `dialog`. `onDone` is awaited after each change.
 * @param {Place} place
 */
export function useFileActions(place) {
  const [dialog, show] = useState(/** @type {unknown} */ (undefined))
  const close = () => show(undefined)
  // An action, or its Undo, can end after the user has left the directory.
  const isOpen = useRef(true)
  useLayoutEffect(() => {
    return () => {
      isOpen.current = false
    }
  }, [])

  const context = { ...place, show, close, isOpen }
  const { name, path, onDone } = place

  return {
    dialog,
    /** @type {(names: string[], onRemoved?: () => void) => Promise<void>} */
    remove: (names, onRemoved) => removeOrConfirm(context, names, onRemoved),
    /** @type {(names: string[]) => void} */
    move: (names) => askForTarget(context, names),
    /** @type {(entry: string, onRenamed?: (name: string) => void) => void} */
    rename: (entry, onRenamed) => askForName(context, entry, onRenamed),
    create: () => show(html`<${NewDirectory} name=${name} path=${path} onCreated=${onDone} onClose=${close} />`),
  }
}

/** @type {(place: Place, entry: string) => string} */
const pathOf = ({ path }, entry) => [...path, entry].join('/')

/**
 * Asks first if the folder keeps no earlier versions.
 * @type {(context: Context, names: string[], onRemoved?: () => void) => Promise<void>}
 */
async function removeOrConfirm(context, names, onRemoved) {
  if (context.keepMs !== 0) return await remove(context, names, onRemoved)

  context.show(html`
    <${Dialog} title=${`Delete ${describePaths(names)}?`} onClose=${context.close}>
      <p>This folder keeps no earlier versions, so this cannot be undone.</p>
      <${Act} class="danger" run=${() => remove(context, names, onRemoved)}>Delete permanently<//>
    <//>`)
}

/** @type {(context: Context, names: string[], onRemoved?: () => void) => Promise<void>} */
async function remove(context, names, onRemoved) {
  const { name, keepMs } = context
  const paths = names.map((entry) => pathOf(context, entry))
  const result = await runBatch('folder/delete-many', { name }, paths)
  if (result.failed.length === 0) onRemoved?.()

  const undo = async () => {
    const restored = await runBatch('folder/undelete', { name, sinceMs: result.atMs }, result.done)
    const mayRetry = restored.done.length === 0 && restored.failed.every(({ code }) => code === undefined)
    await report(context, restored, 'restored', mayRetry ? { text: 'Try again', run: undo } : undefined)
  }
  const canUndo = result.done.length > 0 && keepMs !== 0
  await report(context, result, 'deleted', canUndo ? { text: 'Undo', run: undo } : undefined)
}

/** @type {(context: Context, names: string[]) => void} */
function askForTarget(context, names) {
  const { name, path, show, close } = context
  const paths = names.map((entry) => pathOf(context, entry))
  const onPick = (/** @type {string[]} */ target) => move(context, paths, target)
  const title = `Move ${describePaths(names)}`
  show(html`<${DirectoryPicker} ...${{ name, path, title, onPick }} moved=${names} onClose=${close} />`)
}

/** @type {(context: Context, paths: string[], target: string[], keepBoth?: boolean) => Promise<void>} */
async function move(context, paths, target, keepBoth) {
  const { name } = context
  const result = await runBatch('folder/move-many', { name, to: target.join('/'), keepBoth }, paths)

  const takenPaths = result.failed.filter(({ code }) => code === 'TARGET_EXISTS').map(({ file }) => file)
  const remedy = { text: 'Move and keep both', run: () => move(context, takenPaths, target, true) }
  const canKeepBoth = takenPaths.length > 0 && !keepBoth
  await report(context, result, `moved to ${target.at(-1) ?? name}`, canKeepBoth ? remedy : undefined)
}

/** @type {(context: Context, entry: string, onRenamed?: (name: string) => void) => void} */
function askForName(context, entry, onRenamed) {
  const { name, onDone, show, close } = context
  const run = async (/** @type {string} */ typed) => {
    await ask('folder/mv', { name, from: pathOf(context, entry), to: pathOf(context, typed) }).catch((error) => {
      throw error.code === 'TARGET_EXISTS' ? new Error(`the name ${typed} is taken; choose another`) : error
    })
    await onDone()
    onRenamed?.(typed)
  }
  show(html`<${NameDialog} title="Rename" action="Rename" initial=${entry} run=${run} onClose=${close} />`)
}

/**
 * Reports success in a notice, and failures in a dialog while the directory is open. Each offers the `remedy` as a button.
 * @type {(context: Context, result: BatchResult, verb: string, remedy?: Remedy) => Promise<void>}
 */
async function report({ onDone, show, close, isOpen }, result, verb, remedy) {
  await onDone()

  const [failure] = result.failed
  if (failure && !isOpen.current) {
    sayWrong({ message: `${failedText(result.failed, verb)}: ${failure.message}` }, { action: remedy })
    return
  }
  if (failure) {
    show(html`<${Report} ...${result} verb=${verb} remedy=${remedy} onClose=${close} />`)
    return
  }

  close()
  say(`${wasOrWere(result.done)} ${verb}`, { action: remedy })
}

/** @param {BatchResult & { verb: string, remedy?: Remedy, onClose: () => void }} props */
function Report({ done, failed, verb, remedy, onClose }) {
  const firstMessage = failed[0]?.message
  const commonMessage = failed.every(({ message }) => message === firstMessage) ? firstMessage : undefined

  return html`
    <${Dialog} title=${failedText(failed, verb)} onClose=${onClose}>
      ${commonMessage && html`<p class="wrong file-report">${sentence(commonMessage)}</p>`}
      ${
        failed.length > 1 &&
        html`<ul class="findings file-report" tabindex="0" aria-label="What failed">
          ${failed.slice(0, listedMost).map(({ file, message }) => html`<li><bdi>${lastName(file)}</bdi> ${!commonMessage && message}</li>`)}
          ${failed.length > listedMost && html`<li>and ${(failed.length - listedMost).toLocaleString('en')} more</li>`}
        </ul>`
      }
      ${done.length > 0 && html`<p class="file-report">${wasOrWere(done)} ${verb}.</p>`}
      <div class="buttons file-picker">
        <button onClick=${onClose}>OK</button>
        ${remedy && html`<${Act} class="main" run=${remedy.run}>${remedy.text}<//>`}
      </div>
    <//>
  `
}
