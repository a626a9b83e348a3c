// Measures peers as processes on loopback: small writes with more members, a crowd at a slow seeder, and tickets.
// Linux only.
//   npm run bench:network -- [members] [crowd] [tickets] [--members 3,9,18] [--writes 60] [--fetchers 8] [--mb 100]
import { parseArgs } from 'node:util'
import { printTables, sizesOf } from '../bench-tables.ts'
import { crowds } from './crowd.ts'
import { smallWrites } from './members.ts'
import { tickets } from './tickets.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    members: { type: 'string', default: '3,9,18' },
    writes: { type: 'string', default: '60' },
    fetchers: { type: 'string', default: '8' },
    mb: { type: 'string' },
  },
})

function countOf(option: string, value: string): number {
  const [count, ...more] = sizesOf(option, value, 1)
  if (more.length > 0) throw new Error(`--${option} takes one number`)

  return count!
}

const members = sizesOf('members', values.members, 3)
const writes = countOf('writes', values.writes)
const fetchers = sizesOf('fetchers', values.fetchers, 1)
const crowdBytes = countOf('mb', values.mb ?? '100') * 1e6
const ticketBytes = countOf('mb', values.mb ?? '1000') * 1e6

await printTables(
  {
    members: (directory) => smallWrites(directory, members, writes),
    crowd: (directory) => crowds(directory, fetchers, crowdBytes),
    tickets: (directory) => tickets(directory, ticketBytes),
  },
  positionals,
)
