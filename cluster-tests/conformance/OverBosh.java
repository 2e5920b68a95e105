import org.igniterealtime.smack.inttest.SmackIntegrationTestFramework;
import org.igniterealtime.smack.inttest.XmppConnectionDescriptor;
import org.igniterealtime.smack.inttest.XmppConnectionManager;
import org.jivesoftware.smack.bosh.BOSHConfiguration;
import org.jivesoftware.smack.bosh.XMPPBOSHConnection;

/** Starts the suite with Smack's BOSH connection as the connection type "bosh". */
public class OverBosh {
    public static void main(String[] args) throws Exception {
        int port = Integer.getInteger("bosh.port");
        XmppConnectionManager.addConnectionDescriptor(
            XmppConnectionDescriptor.buildWith(XMPPBOSHConnection.class, BOSHConfiguration.class, BOSHConfiguration.Builder.class)
                .withNickname("bosh")
                .applyExtraConfiguration(builder -> builder.setFile("/http-bind/").setPort(port))
                .build());
        SmackIntegrationTestFramework.main(args);
    }
}
