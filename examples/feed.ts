// A feed of DAG nodes with two writers. Each post links to the one before it, and a name points at the newest.
// Compare-and-set keeps the writers from losing each other's posts, and the name keeps the whole feed as one pin.
// In a project of your own, import from 'potluck'.
import { CID } from 'multiformats/cid'
import { createPeer, type Peer, PotluckError } from '../src/index.ts'

interface Post {
  text: string
  previous: CID | null
}

async function append(peer: Peer, text: string): Promise<void> {
  for (;;) {
    const head = await peer.names.get('feed', { strict: true })
    const post: Post = { text, previous: head.value === null ? null : CID.parse(head.value) }
    try {
      await peer.dag.put(post, { name: 'feed', ifVersion: head.version, wait: 2 })
      return
    } catch (error) {
      // The other writer was faster: try again on top of its post.
      if (!(error instanceof PotluckError && error.code === 'VERSION_MISMATCH')) throw error
    }
  }
}

async function* newestFirst(peer: Peer, head: string): AsyncGenerator<string> {
  for (let next: CID | null = CID.parse(head); next;) {
    const post: Post = await peer.dag.get(next)
    yield post.text
    next = post.previous
  }
}

await using first = await createPeer({ temporary: true })
await using second = await createPeer({ temporary: true })
await second.join((await first.invite()).line)

const heads = second.names.watch('feed', { initial: true })
await Promise.all(
  Object.entries({ first, second }).map(async ([writer, peer]) => {
    for (const number of [1, 2]) await append(peer, `post ${number} of the ${writer} writer`)
  }),
)

for await (const { value } of heads) {
  const texts = await Array.fromAsync(newestFirst(second, value!))
  if (texts.length < 4) continue
  console.log(texts.reverse().join('\n'))
  break
}
