// Sends each line of the input as a record, and prints the errors: topic_writer.mjs DIRECTORY LIBRARY BOOTSTRAP TOPIC.
// The directory has the library in node_modules.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const [directory, library, bootstrap, topic] = process.argv.slice(2);
const require = createRequire(directory + "/");
let send;

if (library === "kafkajs") {
	const { Kafka, logLevel } = require(library);
	const producer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).producer();
	await producer.connect();
	send = value => producer.send({ topic, messages: [{ value }] });
} else {
	const { Producer } = await import(pathToFileURL(require.resolve(library)));
	const producer = new Producer({ clientId: "writer", bootstrapBrokers: [bootstrap] });
	send = value => producer.send({ messages: [{ topic, value: Buffer.from(value) }] });
}
for await (const line of createInterface({ input: process.stdin }))
	await send(line).catch(error => console.log(String(error)));
