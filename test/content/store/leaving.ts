// A program that is told to end in the middle of a transaction. Argument: its home.
import { leave } from '../../../src/base/exit.ts'
import { Catalog } from '../../../src/content/store/catalog.ts'

const catalog = await Catalog.open(process.argv[2]!)
await catalog.change(() => leave(7))
await catalog.change(() => console.log('it went on'))
