// A program that is terminated in the middle of a transaction. Argument: its home directory.
import { exitProcess } from '../../../src/base/exit.ts'
import { Catalog } from '../../../src/content/store/catalog.ts'

const catalog = await Catalog.open(process.argv[2]!)
await catalog.change(() => exitProcess(7))
await catalog.change(() => console.log('it went on'))
