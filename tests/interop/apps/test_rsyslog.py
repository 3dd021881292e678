"""rsyslog's omkafka sends the lines of a file to a node, which is killed meanwhile."""
import os
import time
from pathlib import Path

from apps_lib import append, at_least, crashed, create, launch, logs_no_error, stop, values

# The queue is long and blocks. The default one drops a line that finds no room within 2 seconds.
CONFIG = """global(workDirectory="{folder}/spool")
module(load="imfile" mode="inotify")
module(load="omkafka")
template(name="line" type="string" string="%msg%")
input(type="imfile" File="{folder}/text" Tag="app" ruleset="out" addMetadata="off")
ruleset(name="out") {{
    action(type="omkafka" broker=["{broker}"] topic="syslog" template="line" resubmitOnFailure="on" keepFailedMessages="on"
        failedMsgFile="{folder}/spool/failed" confParam=["compression.codec=lz4", "enable.idempotence=true", "message.timeout.ms=120000"]
        action.resumeRetryCount="-1" action.resumeInterval="1" queue.type="LinkedList"
        queue.size="50000" queue.timeoutEnqueue="120000")
}}
"""


def test_lines(namespace, start_node, scratch, check):
    node, lines = start_node(), [f"line {i} of a service that writes a lot" for i in range(40000)]
    create(node, 1, "syslog")
    os.mkdir("spool")
    append("text", lines[:20000])
    Path("rsyslog.conf").write_text(CONFIG.format(folder=scratch, broker=node.bootstrap()))
    daemon = launch("rsyslog.log", "rsyslogd", "-n", "-f", f"{scratch}/rsyslog.conf", "-i", f"{scratch}/rsyslog.pid")
    check.equal("20,000 lines arrive in order", at_least(20000, lambda: values(node, "syslog")), lines[:20000])
    with crashed(node):
        append("text", lines[20000:30000])
        time.sleep(1)
    append("text", lines[30000:])
    # A line that was in flight during the crash may be sent again.
    check.equal("so do 20,000 more, half of them written while the node was down",
                at_least(40000, lambda: list(dict.fromkeys(values(node, "syslog")))), lines)
    stop(daemon)
    logs_no_error(node)
