/** `.ci/run` gives the quick and the long tests different versions of nats-server, and these tests have to hold on both. */
import './wider-subscriptions.test.ts';
