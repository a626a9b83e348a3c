// People know their machines by name: a PeerId in a text for them gives way to what its machine is called. Addresses keep
// theirs, since they are to be copied, and so does a machine whose name is not known.
import { shellWord } from '../base/shell-word.ts'

/** `names` by PeerId. Of machines with the same name the end of the PeerId is shown too, which every command takes for it. */
export function withNames(text: string, names: ReadonlyMap<string, string>): string {
  return text.replace(peerId, (peer, at: number) => {
    const name = names.get(peer)
    if (name === undefined) return peer
    const isUnique = [...names.values()].filter((other) => other === name).length === 1
    const isArgument = /(potluck forget |--exclude |forget=)$/.test(text.slice(Math.max(0, at - 20), at))
    if (isUnique && isArgument) return shellWord(name)
    return isUnique ? name : `${name} (…${peer.slice(-6)})`
  })
}

const peerId = /(?<![\w/])12D3KooW[1-9A-HJ-NP-Za-km-z]{44}(?![\w/])/g
