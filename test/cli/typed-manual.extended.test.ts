// Every command line of the manual is typed in one cluster of real peers.
import { readdir } from 'node:fs/promises'
import { typePages } from './typing.ts'

const names = await readdir(new URL('../../docs', import.meta.url), { recursive: true })
// This page comes last, because its commands remove members from the cluster.
const last = 'reference/cluster.md'
const pages = names.filter((name) => name.endsWith('.md') && name !== last).sort()

await typePages([...pages, last].map((name) => `docs/${name}`))
