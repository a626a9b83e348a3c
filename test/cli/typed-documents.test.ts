// The README's command lines are typed in a cluster of real peers. typed-manual.extended.test.ts goes on with the manual.
import { typePages } from './typing.ts'

await typePages([])
