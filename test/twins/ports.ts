// TCP ports that a test can release and bind again. An ephemeral port could be given to another process in between.
import { mkdirSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'

/** Below the ephemeral ports of Linux, macOS and Windows. */
const [first, count] = [12_000, 20_000]
let next = process.pid * 97

/** No other test of this run gets it. */
export async function reservedPort(): Promise<number> {
  const shared = process.env.POTLUCK_TEST_SHARED
  for (;;) {
    const port = first + (next++ % count)
    if (shared && !mkdirSync(join(shared, `port-${port}`), { recursive: true })) continue
    const isFree = await new Promise((resolve) => {
      const server = createServer().on('error', () => resolve(false))
      server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
    })
    if (isFree) return port
  }
}
