// Prints the value of each record until it is killed: topic_reader.mjs DIRECTORY LIBRARY BOOTSTRAP TOPIC GROUP.
// The directory has the library in node_modules. With IGNORE_ERRORS set, a consumer that fails starts again.
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const [directory, library, bootstrap, topic, groupId] = process.argv.slice(2);
const require = createRequire(directory + "/");

if (library === "kafkajs") {
	const { Kafka, logLevel } = require(library);
	const consumer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).consumer({ groupId });
	consumer.on(consumer.events.CRASH, ({ payload }) => {
		if (!payload.restart || !process.env.IGNORE_ERRORS)
			throw payload.error;
		console.error(payload.error);
	});
	await consumer.subscribe({ topics: [topic], fromBeginning: true });
	await consumer.run({ eachMessage: async ({ message }) => console.log(String(message.value)) });
} else {
	const { Consumer } = await import(pathToFileURL(require.resolve(library)));
	const consumer = new Consumer({ clientId: "reader", bootstrapBrokers: [bootstrap], groupId });
	const options = { topics: [topic], mode: "committed", fallbackMode: "earliest" };
	for (;;) {
		try {
			for await (const message of await consumer.consume(options))
				console.log(String(message.value));
		} catch (error) {
			if (!process.env.IGNORE_ERRORS)
				throw error;
			console.error(error);
		}
	}
}
