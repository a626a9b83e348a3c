// `send --to`: adds files through an upload link. As from a browser, they arrive without their directories. The link's
// owner answers each file's header, and then its bytes, with a *receipt*: 'ok', or the reason for a refusal.
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Uploaded, UploadOptions } from '../../../api/tickets.ts'
import { withDeadline } from '../../../base/abort.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { closeFile, describeOpen, markAt, openToRead, readAt, readFolder } from '../../../content/files/system/disk.ts'
import { sha256Text } from '../../../core/block.ts'
import type { Channel, Table } from '../../../core/ports.ts'
import { counted } from '../../../core/units.ts'
import { ThrottledChannel } from '../../../network/exchange/throttled-network.ts'
import { leftOutOf, omissionsIn } from '../../gate/contents.ts'
import type { Outgoing } from '../../gate/outgoing.ts'
import { NodeError } from '../../home/errors.ts'
import { guestTimes } from '../limits.ts'
import { Dialog, fileHeaders, type Receipt, receipts } from '../messages.ts'
import { guestStores, openGuestStore, removeGuestStore, storeNameOf } from './guest-store.ts'
import { type GuestDeps, interrupted, Visit } from './visit.ts'

const pieceBytes = 256 * 1024

interface LocalFile {
  path: string
  name: string
}

/** Throws LINK_FULL, NAME_INVALID, and what `Visit` throws. Repeating it after a failure resumes it. */
export async function uploadFiles(
  deps: GuestDeps,
  outgoing: Outgoing,
  ticket: string,
  options: UploadOptions,
): Promise<Uploaded> {
  using visit = new Visit(deps, ticket, options.password)
  const { dialog } = await visit.enter('upload', undefined, options)

  const name = `potluck-send-${storeNameOf(`${visit.ticket.secret} ${outgoing.path}`)}`
  const parent = (await deps.home.isMissing()) ? tmpdir() : deps.home.at(guestStores)
  const directory = join(parent, name)
  const guestStore = await openGuestStore(deps, directory, options)

  const upload = { visit, channel: dialog.channel, sent: guestStore.store.table('sent') }
  const uploaded = await sendAll(deps, outgoing, upload, options).finally(() => guestStore[Symbol.asyncDispose]())
  await removeGuestStore(deps, directory)
  return uploaded
}

/** An upload link that this machine has entered. */
interface Upload {
  visit: Visit
  channel: Channel
  /** The files that have arrived in earlier attempts. Sending one again would use up the link's limit twice. */
  sent: Table
}

async function sendAll(
  deps: GuestDeps,
  outgoing: Outgoing,
  { visit, channel, sent }: Upload,
  options: UploadOptions,
): Promise<Uploaded> {
  const { signal, onProgress } = options
  const dialog = new Dialog(new ThrottledChannel(channel, deps.throttles))

  const result = { files: 0, size: 0, refused: [] as string[] }
  const files = outgoing.isFolder ? filesBelow(outgoing, outgoing.path, result.refused) : [outgoing]
  for await (const file of files) {
    const onSent = (bytes: number): void => {
      result.size += bytes
      onProgress?.({ phase: 'copying', done: result.size, unit: 'bytes', note: file.path })
    }

    // The mark changes with the file, so a changed file is sent again.
    const key = sha256Text(`${file.path} ${markAt(file.path)?.mark}`, 'hex')
    let receipt: Receipt = 'ok'
    if (!sent.get(key))
      receipt = await sendFile(deps, dialog, file, { onSent, signal }).catch((error: unknown) =>
        throwCause(error, visit, options),
      )

    if (receipt === 'ok') {
      await sent.write([{ put: key, value: Uint8Array.of(1) }])
      result.files++
    } else if (receipt === 'name' && outgoing.isFolder) {
      result.refused.push(file.path)
    } else {
      throw receipt === 'ended' ? visit.errorFor('unknown') : refusalOf(receipt, file, result.files)
    }
  }

  const leftOut = leftOutOf(await omissionsIn(outgoing, { keepsHidden: false, signal }))
  return { ...result, ignored: leftOut.ignored.count, leftOut }
}

/** Throws the best explanation of a failed transfer: a cancellation, a local file, an ended ticket, or the network. */
async function throwCause(error: unknown, visit: Visit, options: UploadOptions): Promise<never> {
  options.signal?.throwIfAborted()
  if (error instanceof FilesError) throw error

  // This throws if the ticket has ended.
  await visit.enter('upload', undefined, options)
  throw interrupted(error)
}

/** Hidden directories are refused here, because the link would not see that their files are hidden. */
async function* filesBelow(outgoing: Outgoing, directory: string, refused: string[]): AsyncGenerator<LocalFile> {
  const { entries, misnamed } = await readFolder(directory)
  refused.push(...misnamed.map((name) => join(directory, name)))

  for (const entry of entries) {
    const { name } = entry
    const path = join(directory, name)
    if (outgoing.isLeftOut(path, entry.isDirectory())) continue

    if (name.startsWith('.')) refused.push(path)
    else if (entry.isDirectory()) yield* filesBelow(outgoing, path, refused)
    else if (entry.isFile()) yield { path, name }
    else refused.push(path)
  }
}

async function sendFile(
  { clock }: GuestDeps,
  dialog: Dialog,
  { path, name }: LocalFile,
  { onSent, signal }: { onSent: (bytes: number) => void; signal: AbortSignal | undefined },
): Promise<Receipt> {
  const nextReceipt = (): Promise<Receipt> =>
    withDeadline(clock, guestTimes.idleMs, 'the receipt', () => dialog.hear(receipts), { signal })

  const descriptor = await openToRead(path)
  await using _closing = { [Symbol.asyncDispose]: () => closeFile(descriptor, path) }
  const { size, mtimeMs } = await describeOpen(descriptor, path)

  await dialog.say(fileHeaders, { name, sizeBytes: size })
  const headerReceipt = await nextReceipt()
  if (headerReceipt !== 'ok') return headerReceipt

  for (let offset = 0; offset < size; offset += pieceBytes) {
    const piece = await readAt(descriptor, path, offset, Math.min(pieceBytes, size - offset))
    const isUnchanged = (await describeOpen(descriptor, path)).mtimeMs === mtimeMs
    if (!piece || !isUnchanged) throw new FilesError('FILE_CHANGED', `'${path}' changed while it was being sent`)

    const { byteLength } = piece
    await dialog.channel.write([piece], { signal })
    onSent(byteLength)
  }

  return await nextReceipt()
}

function refusalOf(receipt: Receipt, { path }: LocalFile, sent: number): Error {
  const arrivedText = `${counted(sent, 'file')} arrived before`
  if (receipt === 'full') return new NodeError('LINK_FULL', `the link has no room for '${path}'; ${arrivedText}`)
  if (receipt === 'name')
    return new FilesError(
      'NAME_INVALID',
      `the link refuses the name of '${path}': it takes no hidden files, database journals or conflict copies`,
    )

  return new NodeError('LINK_UNAVAILABLE', `the link cannot take '${path}' now; ${arrivedText}`, { retryable: true })
}
