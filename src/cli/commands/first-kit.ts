// On a terminal, a private folder that no recovery kit covers comes with one. Without it, the folder is lost with the
// machine that reads it, however many encrypted copies there are.
import type { SetupChange } from '../../api/setup.ts'
import { agrees, isInteractive } from '../agree.ts'
import type { OnPeer } from '../define.ts'
import { oneLine } from '../output.ts'
import { keyAdvice } from './folder-access.ts'
import { printNewKit } from './kits.ts'

/** Call when `folder` has just become private. If no kit is printed, it says how to get a key. */
export async function offerKit(on: OnPeer, folder: string): Promise<void> {
  const { output, signal } = on
  if (!isInteractive()) return output.say(keyAdvice(folder))
  if (await hasKit(on, folder)) return output.say(oneLine(`your recovery kit also restores ${folder}`))

  const question = `If this machine is lost, only a recovery kit restores ${folder}. Show one now, to print or copy?`
  if (await agrees(oneLine(question), signal, { byDefault: true })) await printNewKit(on)
  else output.say(keyAdvice(folder))
}

/** For `setup`. One kit covers all the private folders that it has shared. */
export async function offerKitForShared(on: OnPeer, changes: readonly SetupChange[]): Promise<void> {
  const paths = changes.filter(({ what }) => what === 'share').map(({ value }) => value)
  if (paths.length === 0) return

  const folders = await Array.fromAsync(on.peer.folders.list({ partial: true, signal: on.signal }))
  const shared = folders.find((folder) => folder.private && paths.some((path) => path === folder.path))
  if (shared) await offerKit(on, shared.name)
}

async function hasKit({ peer, signal }: OnPeer, folder: string): Promise<boolean> {
  const kits = await Array.fromAsync(peer.kits.list({ signal }))
  return kits.some(({ state, unstored, folders }) => state === 'active' && !unstored && folders.includes(folder))
}
