// `potluck dag`: stores and reads structured values that can link to CIDs. Input and output are DAG-JSON; the values
// are stored as DAG-CBOR.
import type { DagStoredAll } from '../../api/dag.ts'
import { define, onPeer, onReadingPeer, type Register } from '../define.ts'
import { namingFlags, namingOptionsOf, pinFlags, pinOptionsOf } from '../pin-flags.ts'
import { sourceAt } from '../source.ts'

export const registerDag: Register = (parent) => {
  const dag = parent.command('dag').description('store and read DAG nodes, which link to other content')

  define(dag, {
    name: 'put',
    args: '[file]',
    summary: 'store a DAG-JSON value from a file or stdin, replicate it with what it links to, and print its CID',
    flags: [
      ['--lines', 'store one value for each line, all under one pin; print the root, and then the CID of each value'],
      ...pinFlags,
      ...namingFlags,
      ['--no-pin', 'store only the input, without copies, and fetch nothing; gc deletes it'],
    ],
    examples: [
      'potluck dag put post.json --wait 2',
      'potluck dag put --lines records.jsonl',
      `echo '{"title": "Beach", "photo": {"/": "bafy…"}}' | potluck dag put`,
    ],
    action: onPeer(async ({ peer, output, signal }, [file = '-'], flags) => {
      const options = {
        ...pinOptionsOf(flags, output),
        ...namingOptionsOf(flags),
        ...(flags.pin === false && { pin: false }),
      }

      const source = await sourceAt(file)
      const method = flags.lines ? 'putAll' : 'put'
      const stored = await peer.dag[method](source, { ...options, signal, onProgress: output.progress })
      const { cids = [] } = stored as Partial<DagStoredAll>
      await output.result(stored, [stored.cid, ...cids].join('\n'))
      if (stored.note) output.say(stored.note)
    }),
  })

  define(dag, {
    name: 'get',
    args: '<ref>',
    summary: 'print a DAG node as DAG-JSON; a path selects a value inside it, and follows links',
    examples: ['potluck dag get bafy…', 'potluck dag get bafy…/previous/title'],
    action: onReadingPeer('dag get', async ({ peer, output, signal }, [ref = '']) => {
      for await (const bytes of peer.dag.get(ref, { signal })) await output.bytes(bytes)
      await output.bytes(Buffer.from('\n'))
    }),
  })
}
