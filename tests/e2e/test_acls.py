"""ACLs take effect at once and survive restarts. rookery acls lists, changes and explains them."""
import re

from command import count, rookery, tool

# Every client is ANONYMOUS, and may do what no ACL covers.
SETTINGS = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:root
allow.everyone.if.no.acl.found=true"""
SHUT = "ResourcePattern(resourceType=TOPIC, name=shut, patternType=LITERAL)"
ALICE = "(principal=User:alice, host=*, operation=READ, permissionType=ALLOW)"


def test_acls(start_node, check):
    def sees(topic):
        return tool(node, "topics --describe --topic", topic).status == 0

    def explain(what, options, status, verdict=None):
        got = tool(node, f"acls --explain --topic shut {options}")
        check.equal(f"--explain, {what}", (got.status, verdict and got.text.splitlines()[1]), (status, verdict))
        return got.text

    node = start_node(SETTINGS)
    for topic in "open", "shut":
        tool(node, "topics --create --topic", topic).require()
    check("a topic without ACLs", sees("shut"))
    check.equal("--add", tool(node, "acls --add --allow-principal User:alice --operation Read --topic shut").out.rstrip("\n"),
                f"Adding ACLs for resource `{SHUT}`: \n \t{ALICE}")
    check("others do not see it from the answer on", not sees("shut"))
    check("nor is another one concerned", sees("open"))
    node.kill()
    assert node.start()
    check("after kill -9 neither", not sees("shut"))

    alice = "--principal User:alice --operation Describe"
    explain("allowed", alice, 0, f"This ACL allows it: {ALICE} on {SHUT}")
    [missing] = re.findall("^To allow it: rookery (.*)", explain("missing", "--principal User:ANONYMOUS --operation Read", 1, "No ACL allows it."), re.M)
    check.equal("--explain says which is missing", missing,
                f"acls --add --allow-principal User:ANONYMOUS --operation Read --topic shut --bootstrap-server {node.bootstrap()}")
    rookery(missing).require()
    check("with that one it is seen", sees("shut"))
    tool(node, "acls --add --deny-principal User:* --deny-host 127.0.0.0/8 --operation Describe --topic shut").require()
    check("denied to this host's addresses", not sees("shut"))
    explain("denied there", f"{alice} --host 127.0.0.1", 1,
            f"This ACL denies it: (principal=User:*, host=127.0.0.0/8, operation=DESCRIBE, permissionType=DENY) on {SHUT}")
    explain("allowed elsewhere", f"{alice} --host 10.0.0.1", 0)

    check.says("--remove wants an answer", tool(node, "acls --remove --topic shut"), 1)
    check("and removes nothing without", not sees("shut"))
    tool(node, "acls --remove --topic shut", input="y\n").require()
    check.equal("--remove, yes", tool(node, "acls --list").require().out, "")
    check("it is open again", sees("shut"))
    check.equal("a clean stop", node.stop(), 0)

    node.configure(SETTINGS.partition("\n")[2])
    assert node.start()
    check.equal("without an authorizer", tool(node, "acls --list").out, "Error while executing ACL command: "
                "org.apache.kafka.common.errors.SecurityDisabledException: No Authorizer is configured on the broker\n")
    node.stop()

    node.configure(SETTINGS)
    assert node.start()
    tool(node, "acls --add --allow-principal User:bob --operation Read --topic shut").require()
    node.stop()
    rookery("storage give-back -c", node.properties).require()
    check.equal("give-back leaves no log of ours", count("log is in Apache Kafka's format", rookery("storage inspect", node.data).out), 1)
    assert node.start()
    check.equal("ACLs are taken over", count("User:bob", tool(node, "acls --list").out), 1)
